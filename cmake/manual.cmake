# Compresses and installs the man pages. Their generated parts are checked in; see tools/dev/manual.
set(man_dir ${PROJECT_BINARY_DIR}/man)
set(man_pages)
foreach(page henge.1 henged.conf.5 henged.8 henge-kv.8)
    string(REGEX MATCH "[0-9]$" section ${page})
    set(output ${man_dir}/man${section}/${page}.gz)
    configure_file(${PROJECT_SOURCE_DIR}/packaging/man/${page} ${man_dir}/${page} @ONLY)
    add_custom_command(OUTPUT ${output}
        COMMAND ${CMAKE_COMMAND} -E make_directory ${man_dir}/man${section}
        COMMAND gzip -9nc ${man_dir}/${page} > ${output}
        DEPENDS ${man_dir}/${page} VERBATIM
        COMMENT "Compressing ${page}")
    list(APPEND man_pages ${output})
    if(NOT page STREQUAL henge-kv.8)
        install(FILES ${output} DESTINATION ${CMAKE_INSTALL_MANDIR}/man${section} COMPONENT programs)
    endif()
endforeach()
foreach(engine kv rocks) # one page describes both
    if(TARGET henge_${engine})
        install(FILES ${man_dir}/man8/henge-kv.8.gz DESTINATION ${CMAKE_INSTALL_MANDIR}/man8
            RENAME henge-${engine}.8.gz COMPONENT ${engine})
        add_dependencies(integration_tests henge_${engine})
    endif()
endforeach()
add_custom_target(manual_pages ALL DEPENDS ${man_pages})
add_dependencies(integration_tests manual_pages)
