# The Redis front end that kv and rocks share. frontend.h gives an overview.
pkg_check_modules(FRONTEND_TLS IMPORTED_TARGET GLOBAL openssl>=3)
if(NOT FRONTEND_TLS_FOUND)
    message(STATUS "Not building examples/kv and examples/rocks, which need OpenSSL 3 (libssl-dev)")
    return()
endif()

add_library(example_frontend OBJECT admin.c allocator.c buffer.c client.c closing.c commands.c
    credentials.c drain.c endpoints.c glob.c keys.c layout.c log.c newcomers.c operations.c passwords.c
    replicated.c replies.c resp.c routing.c scans.c server.c service.c session.c settings.c
    settings_table.c sizes.c slots.c tls.c updates.c)
target_include_directories(example_frontend PUBLIC ${PROJECT_SOURCE_DIR})
# In sanitizer builds, the static library exposes internal symbols that clash with the examples'.
target_link_libraries(example_frontend PUBLIC daemon_parts henge_admin_shared henge_stores_shared
    PkgConfig::FRONTEND_TLS)

# Installs example_ENGINE as henge-ENGINE. It is linked again, because CMake cannot rename a target
# that it installs. Call it once the example has all its libraries.
function(henge_install_server engine)
    if(NOT HENGE_INSTALL)
        return()
    endif()
    add_executable(henge_${engine} $<TARGET_OBJECTS:example_${engine}>)
    get_target_property(libraries example_${engine} LINK_LIBRARIES)
    target_link_libraries(henge_${engine} PRIVATE ${libraries})
    file(RELATIVE_PATH to_libraries ${CMAKE_INSTALL_FULL_BINDIR} ${CMAKE_INSTALL_FULL_LIBDIR})
    set_target_properties(henge_${engine} PROPERTIES OUTPUT_NAME henge-${engine} LINKER_LANGUAGE C
        RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/tools INSTALL_RPATH $ORIGIN/${to_libraries})
    install(TARGETS henge_${engine} RUNTIME COMPONENT ${engine})
endfunction()
