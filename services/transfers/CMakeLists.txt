# Tells an application which ranges to fetch and which it may delete.
henge_room(transfers
    SOURCES
        admission.c complete.c coverage.c creation.c debts.c departure.c disk.c exchange.c fetches.c holdings.c
        inquiries.c marker.c origin.c outgoing.c own_marker.c owners.c ownership.c peer_table.c progress.c
        ranges.c release.c report.c retirement.c roster.c settled.c shortfall.c source.c
        state_file.c state_format.c store_wire.c tidiness.c transfers.c verify.c vote_tally.c witness.c
        database.c disk_counter.c directory.c store_files.c state_log.c state_rows.c
        extensions.c fetch_sources.c last_scan.c quiet.c standby.c successors.c takeover.c
        forgetting.c key_hash.c leftovers.c move_report.c reunion.c)
