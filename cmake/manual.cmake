# Compresses and installs the man pages. Their generated parts are checked in; see tools/dev/manual.
add_custom_target(manual_pages ALL)
add_dependencies(integration_tests manual_pages)

# Compresses a page of packaging/man, and sets `variable` to the result.
function(henge_man_page variable page)
    set(man_dir ${PROJECT_BINARY_DIR}/man)
    string(REGEX MATCH "[0-9]$" section ${page})
    set(output ${man_dir}/man${section}/${page}.gz)
    configure_file(${PROJECT_SOURCE_DIR}/packaging/man/${page} ${man_dir}/${page} @ONLY)
    add_custom_command(OUTPUT ${output}
        COMMAND ${CMAKE_COMMAND} -E make_directory ${man_dir}/man${section}
        COMMAND gzip -9nc ${man_dir}/${page} > ${output}
        DEPENDS ${man_dir}/${page} VERBATIM
        COMMENT "Compressing ${page}")
    target_sources(manual_pages PRIVATE ${output})
    set(${variable} ${output} PARENT_SCOPE)
endfunction()

foreach(page henge.1 henged.conf.5 henged.8)
    henge_man_page(output ${page})
    string(REGEX MATCH "[0-9]$" section ${page})
    install(FILES ${output} DESTINATION ${CMAKE_INSTALL_MANDIR}/man${section} COMPONENT programs)
endforeach()
