# The Redis front end that kv and rocks share. frontend.h gives an overview.
pkg_check_modules(FRONTEND_TLS IMPORTED_TARGET GLOBAL openssl>=3)
if(NOT FRONTEND_TLS_FOUND)
    message(WARNING "Not building replication/servers/kv and replication/servers/rocks, which need OpenSSL 3 (libssl-dev)")
    return()
endif()

# Links a copy of a Lua module that is subject to the scripts' limits: see scripting/modules.h.
function(henge_add_lua_module name)
    string(TOUPPER ${name} upper)
    find_library(LUA_${upper}_ARCHIVE liblua5.1-${name}.a HINTS ${FRONTEND_LUA_LIBDIR})
    if(NOT EXISTS "${LUA_${upper}_ARCHIVE}" OR NOT CMAKE_OBJCOPY)
        message(STATUS "The scripts of kv and rocks will lack the module of lua-${name}-dev")
        return()
    endif()
    set(copy ${CMAKE_CURRENT_BINARY_DIR}/libsandboxed_${name}.a)
    set(symbols ${CMAKE_CURRENT_SOURCE_DIR}/scripting/modules.symbols)
    add_custom_command(OUTPUT ${copy} DEPENDS ${LUA_${upper}_ARCHIVE} ${symbols}
        COMMAND ${CMAKE_OBJCOPY} --redefine-syms=${symbols} ${LUA_${upper}_ARCHIVE} ${copy} VERBATIM)
    target_sources(server_interpreter PRIVATE ${copy})
    target_link_libraries(server_interpreter PRIVATE ${copy})
    target_compile_definitions(server_interpreter PRIVATE HAS_LUA_${upper})
endfunction()

# Only this library depends on Lua: see scripting/interpreter.h.
pkg_search_module(FRONTEND_LUA IMPORTED_TARGET GLOBAL lua5.1 lua-5.1 lua51)
if(FRONTEND_LUA_FOUND)
    add_library(server_interpreter STATIC scripting/conversion.c scripting/interpreter.c
        scripting/library.c scripting/matcher.c scripting/modules.c scripting/patterns.c
        scripting/sandbox.c)
    henge_add_lua_module(bitop)
    henge_add_lua_module(cjson)
    target_link_libraries(server_interpreter PRIVATE PkgConfig::FRONTEND_LUA m)
else()
    henge_notice("Lua 5.1 was not found, so kv and rocks are built WITHOUT SCRIPTS. They will "
        "reject EVAL, EVALSHA and SCRIPT, which most libraries for locks and rate limits need. "
        "To include scripts, install Lua 5.1 (liblua5.1-0-dev) and run CMake again.")
    add_library(server_interpreter STATIC scripting/no_interpreter.c)
endif()
target_include_directories(server_interpreter PRIVATE ${PROJECT_SOURCE_DIR})
target_link_libraries(server_interpreter PRIVATE henge_shared)

# libhenge does not export its readers of text files, so the servers have a private copy.
add_library(server_text STATIC "$<FILTER:$<TARGET_OBJECTS:base>,INCLUDE,/(pem|plain_text)[.]c[.]o>")
set_target_properties(server_text PROPERTIES LINKER_LANGUAGE C)

add_library(server_frontend OBJECT
    access/credentials.c access/passwords.c access/secret_file.c access/tls.c access/tls_files.c
    commands/commands.c commands/glob.c commands/keys.c commands/operations.c commands/read_ahead.c commands/replicated.c
    commands/scans.c commands/script_store.c commands/scripts.c commands/session.c
    commands/statistics.c commands/sweeps.c commands/task.c commands/transactions.c
    commands/window.c
    connections/client.c connections/closing.c connections/half_close.c
    connections/listeners.c connections/newcomers.c
    connections/watch.c
    process/admin.c process/descriptors.c process/dismissal.c process/drain.c
    process/health.c process/info.c
    process/loop.c process/pinning.c process/ports.c process/process.c process/service.c
    process/settings_load.c process/settings_table.c process/standalone.c
    protocol/replies.c protocol/resp.c
    routing/departure.c routing/endpoints.c routing/layout.c routing/moves.c routing/routing.c
    routing/slots.c
    salvage/export.c salvage/ranking.c
    scripting/budget.c scripting/script.c scripting/sha.c scripting/shares.c
    support/allocator.c support/buffer.c support/clock.c support/file_image.c support/log.c
    support/remedy.c support/sizes.c
    updates/block.c updates/changes.c updates/draft.c updates/key_commands.c updates/plans.c
    updates/strings.c updates/updates.c)
# libhenge-admin does not export the parts that the servers share with henge/server.h.
foreach(part cpus directory ring_state)
    target_sources(server_frontend PRIVATE ${PROJECT_SOURCE_DIR}/replication/admin/replica_server/${part}.c)
endforeach()
target_include_directories(server_frontend PUBLIC ${PROJECT_SOURCE_DIR})
# In sanitizer builds, the static library exposes internal symbols that clash with the servers'.
target_link_libraries(server_frontend PUBLIC daemon_parts henge_admin_shared henge_stores_shared
    server_interpreter server_text PkgConfig::FRONTEND_TLS m Threads::Threads)

# Installs example_ENGINE as henge-ENGINE. It is linked again, because CMake cannot rename a target
# that it installs. Call it once the server has all its libraries.
function(henge_install_server engine)
    if(NOT HENGE_INSTALL)
        return()
    endif()
    add_executable(henge_${engine} $<TARGET_OBJECTS:example_${engine}>)
    get_target_property(libraries example_${engine} LINK_LIBRARIES)
    target_link_libraries(henge_${engine} PRIVATE ${libraries})
    file(RELATIVE_PATH to_libraries ${CMAKE_INSTALL_FULL_BINDIR} ${CMAKE_INSTALL_FULL_LIBDIR})
    set_target_properties(henge_${engine} PROPERTIES OUTPUT_NAME henge-${engine} LINKER_LANGUAGE C
        RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tools)
    set_property(TARGET henge_${engine} APPEND PROPERTY INSTALL_RPATH $ORIGIN/${to_libraries})
    install(TARGETS henge_${engine} RUNTIME COMPONENT ${engine})
endfunction()
