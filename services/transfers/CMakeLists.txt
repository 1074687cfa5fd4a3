# Tells an application which ranges to fetch and which it may delete.
henge_room(transfers
    SOURCES
        complete.c debts.c exchange.c fetches.c inquiries.c marker.c owners.c ownership.c peer_table.c
        progress.c ranges.c report.c roster.c shortfall.c state_file.c store_wire.c transfers.c
    LINK runtime node base)
