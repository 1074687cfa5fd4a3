henge_room(ring
    SOURCES
        allocate.c build.c cells.c change.c diff.c fingerprint.c kernel.c kernel_avx2.c
        kernel_narrow.c kernel_partitioned.c kernel_sse2.c lookup.c member_list.c owned_digest.c
        owners.c partitioned.c partitioned_build.c points.c replicas.c parts.c save.c standalone.c
        even_zones.c kernel_neon.c nearby_table.c pick.c routes.c token_choice.c tokens.c zone_risk.c
        key_hashes.c key_hashes_avx2.c moves.c spec_copy.c spec_plan.c spec_read.c spec_write.c
        assignment/assign.c assignment/keep_order.c assignment/moves.c assignment/order.c
        assignment/shares.c assignment/state.c)
