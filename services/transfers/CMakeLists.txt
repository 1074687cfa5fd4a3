# Tells an application which ranges to fetch and which it may delete.
henge_room(transfers
    SOURCES
        admission.c ballot.c complete.c coverage.c debts.c exchange.c fetches.c
        inquiries.c marker.c outgoing.c own_marker.c owners.c ownership.c peer_table.c progress.c ranges.c
        report.c retirement.c roster.c settled.c shortfall.c state_file.c state_format.c
        store_wire.c transfers.c witness.c
    LINK runtime node base)
