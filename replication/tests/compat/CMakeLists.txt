# Upgrades of kv and rocks from the last release, in the builds that have tests/compat.
if(NOT COMMAND henge_compat_test)
    return()
endif()

henge_compat_test(kv kv_upgrade.py NEEDS example_kv WAITS 10)
foreach(mode gossip managed)
    henge_compat_test(rolling_${mode} rolling_upgrade.py NEEDS example_kv WAITS 20 ARGUMENTS ${mode})
endforeach()
henge_compat_test(blocks blocks.py NEEDS example_kv WAITS 10)
henge_compat_test(rocks rocks_upgrade.py NEEDS example_rocks WAITS 20)
foreach(engine kv rocks)
    henge_compat_test(standalone_${engine} standalone.py NEEDS example_${engine} WAITS 10
        ARGUMENTS ${engine})
endforeach()
