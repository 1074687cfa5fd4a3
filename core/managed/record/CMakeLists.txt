# The topology record, the rules that follow from it, and the reports from which it is made. No I/O.
henge_room(record
    SOURCES
        copy_report.c fault_report.c primary_table.c quorum.c range_walk.c topology_member.c topology_owners.c
        topology_record.c topology_ring.c topology_steps.c
        topology_tables.c topology_validation.c zone_links.c)
