henge_room(ring
    SOURCES allocate.c build.c cells.c change.c diff.c fingerprint.c kernel.c kernel_avx2.c kernel_narrow.c
        kernel_sse2.c lookup.c member_list.c owned_digest.c owners.c points.c primary_table.c replicas.c save.c standalone.c
        fault_report.c token_choice.c tokens.c topology_owners.c topology_record.c topology_ring.c
        kernel_partitioned.c partitioned.c partitioned_build.c topology_member.c topology_tables.c topology_validation.c
        quorum.c range_walk.c
        assignment/assign.c assignment/moves.c assignment/order.c assignment/shares.c assignment/state.c
    LINK base)
