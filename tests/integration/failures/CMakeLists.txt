# What check, /readyz, the log and the alerts report about each failure. Over a hundred daemons run
# at a time, which is too many for the sanitizer builds.
if(HENGE_SANITIZE STREQUAL "" AND NOT HENGE_COVERAGE AND TARGET henge_http)
    henge_integration_test(failure_table TIER ci SCRIPT run.py TIMEOUT 900)
    henge_waits(60 failure_table)
endif()
