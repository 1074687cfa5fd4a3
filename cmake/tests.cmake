# Registers tests with ctest. Each has a kind and a tier, by which tools/test selects it.
#
#   henge_unit_test(name ...)          a Criterion program
#   henge_stress_test(name ...)        lock-free code on real threads
#   henge_sim_test(name ...)           a simulation in virtual time
#   henge_integration_test(name ...)   real processes, which find the programs under $HENGE_BIN
#   henge_example_test(name ...)       an example that runs to its end
#   henge_check_test(name ...)         a check of the source tree or the installation
#
# They all take these arguments:
#
#   TIER quick|ci|long    required; tiers.cmake explains how to choose
#   SANITIZED ci|long     a later tier for sanitizer builds, if other tests cover the same code there
#   SOURCES ... [LINK ...] | PROGRAM target | SCRIPT file
#                         what to run: a new program called `name`, an existing one, or a script
#   ARGUMENTS ...         its arguments. Targets in $<TARGET_FILE:...> are built for the test.
#   CASES                 it is a Criterion program, whose cases are counted separately
#   SERIAL                no other test runs meanwhile, because it needs the whole machine
#   TIMEOUT seconds       ends a test that hangs, and is not an assertion
#
# Exit 0 = passed, 77 = skipped (see tools/dev/test-summary), anything else = failed.
enable_testing()

set(HENGE_RESULTS ${PROJECT_BINARY_DIR}/results)
file(MAKE_DIRECTORY ${HENGE_RESULTS})
set(HENGE_OWN_NETWORK ${PROJECT_SOURCE_DIR}/cmake/with-own-network)
execute_process(COMMAND ${HENGE_OWN_NETWORK} --probe RESULT_VARIABLE HENGE_TESTS_SHARE_NETWORK)

if(TARGET PkgConfig::CRITERION)
    add_library(criterion_startup STATIC ${CMAKE_CURRENT_LIST_DIR}/criterion_startup.c
        ${CMAKE_CURRENT_LIST_DIR}/criterion_tiers.c)
    target_link_libraries(PkgConfig::CRITERION INTERFACE criterion_startup)
    target_link_options(criterion_startup INTERFACE LINKER:--undefined=criterion_select_tiers
        LINKER:--undefined=mbedtls_x509_crt_parse_file,--export-dynamic-symbol=mbedtls_x509_crt_parse_file)
endif()

# Every page of AddressSanitizer's quarantine costs a page fault, and the default is 256 MB.
set(HENGE_TEST_ENVIRONMENT
    "ASAN_OPTIONS=detect_stack_use_after_return=1:strict_string_checks=1:quarantine_size_mb=64:malloc_context_size=12"
    "UBSAN_OPTIONS=print_stacktrace=1"
    "TSAN_OPTIONS=halt_on_error=1")

include(${CMAKE_CURRENT_LIST_DIR}/tiers.cmake)

# Limits a test's time, and decides what may run concurrently with it.
function(henge_schedule_test name label timeout)
    if(CMAKE_CROSSCOMPILING) # under an emulator
        math(EXPR timeout "5 * ${timeout}")
    elseif(NOT HENGE_SANITIZE STREQUAL "")
        math(EXPR timeout "2 * ${timeout}")
    endif()
    set_tests_properties(${name} PROPERTIES TIMEOUT ${timeout})
    if(HENGE_TESTS_SHARE_NETWORK AND NOT label MATCHES "^(sim|check)$")
        set_tests_properties(${name} PROPERTIES RESOURCE_LOCK loopback)
    endif()
    # In sixths of a processor, as tools/test counts them. Two programs that calculate leave room for
    # four that wait (henge_waits). Threads that must truly run side by side have two whole processors.
    if(label STREQUAL "stress")
        set_tests_properties(${name} PROPERTIES PROCESSORS 12)
    else()
        set_tests_properties(${name} PROPERTIES PROCESSORS 4 COST 100)
    endif()
endfunction()

# Tests that mostly wait. Those with the greatest cost start first, beside others that calculate.
# A sanitizer triples the CPU time that they need.
function(henge_waits cost)
    set(places 3)
    if(HENGE_SANITIZE STREQUAL "")
        set(places 1)
    endif()
    set_tests_properties(${ARGN} PROPERTIES PROCESSORS ${places} COST ${cost})
endfunction()

# The same for tests that keep many servers under load. With a sanitizer, those need two processors.
function(henge_waits_under_load cost)
    henge_waits(${cost} ${ARGN})
    if(NOT HENGE_SANITIZE STREQUAL "")
        set_tests_properties(${ARGN} PROPERTIES PROCESSORS 12)
    endif()
endfunction()

# Criterion's assertions are large macros. Optimising them triples the time to compile a file of cases,
# which is most of a build. What such files call is optimised, and so are those with "inline" in their name.
function(henge_cases_unoptimised program)
    list(FILTER ARGN INCLUDE REGEX "(^|/)test_[^/]*$")
    list(FILTER ARGN EXCLUDE REGEX "inline")
    set_property(SOURCE ${ARGN} TARGET_DIRECTORY ${program} PROPERTY COMPILE_OPTIONS -O0 -U_FORTIFY_SOURCE
        $<$<BOOL:${HENGE_FUZZ}>:-fno-sanitize=fuzzer-no-link>)
endfunction()

# Adds a program. The files of tests/support are compiled once, however many programs list them.
function(henge_test_program name)
    add_executable(${name})
    target_include_directories(${name} PRIVATE ${PROJECT_SOURCE_DIR})
    foreach(source IN LISTS ARGN)
        if(source MATCHES "/tests/support/([a-z_]+)[.]c$")
            set(objects support_${CMAKE_MATCH_1})
            if(NOT TARGET ${objects})
                add_library(${objects} OBJECT ${source})
                target_link_libraries(${objects} PRIVATE runtime)
            endif()
            set(source $<TARGET_OBJECTS:${objects}>)
        endif()
        target_sources(${name} PRIVATE ${source})
    endforeach()
endfunction()

# Links the rooms into a target, and recompiles their files that have mutants (base/mutant.h). The
# linker prefers those objects to the archives. token_bucket_take is inline, and has a mutant.
function(henge_link_mutants target)
    foreach(room ${ARGN})
        get_target_property(sources ${room} SOURCES)
        get_target_property(folder ${room} SOURCE_DIR)
        foreach(source IN LISTS sources)
            cmake_path(ABSOLUTE_PATH source BASE_DIRECTORY ${folder})
            file(STRINGS ${source} mutants REGEX "MUTANT|token_bucket_take")
            if(NOT mutants STREQUAL "")
                target_sources(${target} PRIVATE ${source})
            endif()
        endforeach()
    endforeach()
    target_link_libraries(${target} PUBLIC ${ARGN})
endfunction()

set(HENGE_MUTANT_HEADERS ${PROJECT_SOURCE_DIR}/base/mutant.h)
if(HENGE_REPLICATION)
    list(APPEND HENGE_MUTANT_HEADERS ${PROJECT_SOURCE_DIR}/replication/lib/mutant.h)
endif()

# Sets `variable` to the names of all mutants. The index of each is its number.
function(henge_mutant_names variable)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${HENGE_MUTANT_HEADERS})
    set(names "")
    foreach(header IN LISTS HENGE_MUTANT_HEADERS)
        file(READ ${header} text)
        string(REGEX MATCHALL "\n    MUTANT_[A-Z0-9_]+" lines "${text}")
        list(APPEND names ${lines})
    endforeach()
    list(TRANSFORM names REPLACE "\n    MUTANT_(.*)" "\\1")
    list(REMOVE_ITEM names COUNT)
    set(${variable} ${names} PARENT_SCOPE)
endfunction()

# The tier of the tests that catch one mutant each. A directory may override it.
set(HENGE_MUTANT_TIER ci)

# Registers GROUP_finds_MUTANT, which expects the case of the program GROUP_mutants whose name starts
# with `case` to fail with that mutant.
function(henge_mutant_test group mutant case)
    henge_mutant_names(mutants)
    string(TOLOWER ${group}_finds_${mutant} name)
    list(FIND mutants ${mutant} number)
    henge_sim_test(${name} TIER ${HENGE_MUTANT_TIER}
        PROGRAM ${group}_mutants ARGUMENTS --filter ${case}*)
    set_tests_properties(${name} PROPERTIES ENVIRONMENT PLANTED_MUTANT=${number}
        PASS_REGULAR_EXPRESSION "Failing: 1 . Crashing: 0")
endfunction()

# What the functions for each kind have in common. `timeout` is the kind's default.
function(henge_test name kind timeout)
    cmake_parse_arguments(TEST "CASES;SERIAL" "TIER;SANITIZED;PROGRAM;SCRIPT;TIMEOUT"
        "SOURCES;LINK;ARGUMENTS" ${ARGN})
    if(TEST_UNPARSED_ARGUMENTS)
        message(FATAL_ERROR "The test ${name} has unknown arguments: ${TEST_UNPARSED_ARGUMENTS}")
    endif()
    henge_choose_tier(tier ${name} "${TEST_TIER}" "${TEST_SANITIZED}")

    if(TEST_SOURCES)
        henge_test_program(${name} ${TEST_SOURCES})
        target_link_libraries(${name} PRIVATE ${TEST_LINK})
        if(TEST_CASES)
            henge_cases_unoptimised(${name} ${TEST_SOURCES})
        endif()
        set(TEST_PROGRAM ${name})
    endif()
    if(TEST_SCRIPT)
        cmake_path(ABSOLUTE_PATH TEST_SCRIPT NORMALIZE OUTPUT_VARIABLE command)
    elseif(TEST_CASES)
        set(command ${PROJECT_SOURCE_DIR}/cmake/run-unit-test $<TARGET_FILE:${TEST_PROGRAM}>
            ${HENGE_RESULTS}/${name}.tap)
    else()
        set(command ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:${TEST_PROGRAM}>)
    endif()
    if(kind MATCHES "^(unit|integration)$")
        list(PREPEND command ${HENGE_OWN_NETWORK})
    endif()
    list(APPEND command ${TEST_ARGUMENTS})
    add_test(NAME ${name} COMMAND ${command})
    set_property(GLOBAL APPEND_STRING PROPERTY HENGE_TEST_LIST "${name};${tier};${command}\n")

    set_tests_properties(${name} PROPERTIES LABELS "${kind};${tier}" RUN_SERIAL ${TEST_SERIAL}
        SKIP_RETURN_CODE 77 ENVIRONMENT "${HENGE_TEST_ENVIRONMENT}")
    if(TEST_CASES)
        henge_select_cases(${name} ${tier})
    endif()
    if(TEST_TIMEOUT)
        set(timeout ${TEST_TIMEOUT})
    endif()
    henge_schedule_test(${name} ${kind} ${timeout})

    string(REGEX MATCHALL "TARGET_FILE:[a-z0-9_]+" programs "${command}")
    list(TRANSFORM programs REPLACE "TARGET_FILE:" "")
    if(programs)
        add_dependencies(${tier}_${kind}_tests ${programs})
    endif()
endfunction()

function(henge_unit_test name)
    henge_test(${name} unit 900 CASES ${ARGN})
    target_link_libraries(${name} PRIVATE PkgConfig::CRITERION)
endfunction()

function(henge_stress_test name)
    henge_test(${name} stress 600 ${ARGN})
endfunction()

function(henge_sim_test name)
    henge_test(${name} sim 600 ${ARGN})
endfunction()

function(henge_integration_test name)
    henge_test(${name} integration 300 ${ARGN})
    set_property(TEST ${name} APPEND PROPERTY ENVIRONMENT "HENGE_BIN=${PROJECT_BINARY_DIR}/tools")
    if(TARGET henged)
        add_dependencies(quick_integration_tests henged henge)
    endif()
endfunction()

function(henge_example_test name)
    henge_test(${name} example 120 ${ARGN})
endfunction()

function(henge_check_test name)
    henge_test(${name} check 300 ${ARGN})
endfunction()

# These tests find the programs in a fresh installation under HENGE_TEST_PREFIX, not in the build tree.
set(HENGE_TEST_PREFIX ${PROJECT_BINARY_DIR}/installed)
function(henge_needs_installed_tree)
    get_property(has_fixture GLOBAL PROPERTY HENGE_HAS_INSTALL_FIXTURE)
    if(NOT has_fixture)
        set_property(GLOBAL PROPERTY HENGE_HAS_INSTALL_FIXTURE ON)
        add_test(NAME install_tree COMMAND sh -c [[rm -rf "$2" && "$0" --install "$1" --prefix "$2"]]
            ${CMAKE_COMMAND} ${PROJECT_BINARY_DIR} ${HENGE_TEST_PREFIX})
        set_tests_properties(install_tree PROPERTIES FIXTURES_SETUP installed COST 1000)
    endif()
    set_tests_properties(${ARGN} PROPERTIES FIXTURES_REQUIRED installed)
    set_property(TEST ${ARGN} APPEND PROPERTY ENVIRONMENT "HENGE_INSTALLED_BIN=${HENGE_TEST_PREFIX}/bin")
endfunction()
