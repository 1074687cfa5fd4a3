# Checks of the installed layer. Like tests/checks, they do not run in sanitizer builds.
if(HENGE_SANITIZE STREQUAL "" AND NOT HENGE_COVERAGE)
    henge_check_test(check_install_stores TIER ci
        SCRIPT install_stores.sh ARGUMENTS ${PROJECT_BINARY_DIR})
endif()
