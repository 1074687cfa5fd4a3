henge_unit_test(test_base TIER quick
    SOURCES test_bytes.c test_epoch.c test_epoch_end.c
        test_heap.c test_log_pace.c test_map.c test_memory.c test_min_max.c
        test_names.c test_networks.c test_numbers.c test_parent_only.c test_queue.c test_text.c
    LINK base m)

henge_unit_test(test_epoch_restored TIER quick SOURCES test_epoch_restored.c LINK base)
target_link_options(test_epoch_restored PRIVATE LINKER:--wrap=syscall)

if(TARGET henge_jemalloc)
    henge_unit_test(test_jemalloc TIER quick SOURCES test_jemalloc.c LINK base henge_jemalloc)
endif()
