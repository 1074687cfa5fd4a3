# The servers' man page, scripts and sample files. docs/building.md lists them.
set(kv ${PROJECT_SOURCE_DIR}/replication/examples/kv)
set(deploy ${kv}/deploy)

henge_man_page(man_page henge-kv.8) # one page describes both
foreach(engine kv rocks)
    if(TARGET henge_${engine})
        install(FILES ${man_page} DESTINATION ${CMAKE_INSTALL_MANDIR}/man8
            RENAME henge-${engine}.8.gz COMPONENT ${engine})
        add_dependencies(integration_tests henge_${engine})
    endif()
endforeach()

# It serves both servers, so it goes in the package on which both depend.
install(PROGRAMS ${kv}/migrate TYPE BIN RENAME henge-migrate COMPONENT programs)

# The servers' files are made from the templates in server/.
set(settings_of_kv "\
# The limit of the data on this member, in MiB.
# map_mb = 65536")
set(settings_of_rocks "\
# The number of worker threads is fixed once the member has data, so set it before the first start.
# shards = 1
# cache_mb = 256")
foreach(engine kv rocks)
    if(NOT TARGET henge_${engine})
        continue()
    endif()
    set(package henge-${engine})
    set(engine_settings "${settings_of_${engine}}")
    set(made ${PROJECT_BINARY_DIR}/packaging/${package})
    configure_file(${CMAKE_CURRENT_LIST_DIR}/server/conf.in ${made}/conf @ONLY)
    configure_file(${CMAKE_CURRENT_LIST_DIR}/server/service.in ${made}/service @ONLY)
    henge_copy_replacing(${made}/service ${made}/${package}.service /usr/bin/ "${HENGE_UNIT_BINDIR}")
    henge_copy_replacing(${made}/conf ${made}/${package}.conf /usr/share/${package}/ "The sample ")
    henge_copy_replacing(${deploy}/cluster.conf ${made}/cluster.conf henge-kv ${package})
    set(shared DESTINATION ${CMAKE_INSTALL_DATADIR}/${package} COMPONENT ${engine})
    install(FILES ${made}/${package}.conf ${made}/${package}.service ${made}/cluster.conf
        ${deploy}/etcd.env ${shared})
    install(PROGRAMS ${deploy}/make-secrets ${deploy}/enable-etcd-auth ${shared})
endforeach()

if(TARGET henge_kv)
    install(FILES ${deploy}/compose.yaml ${deploy}/kubernetes.yaml ${deploy}/kv.env ${deploy}/kv.service
        DESTINATION ${CMAKE_INSTALL_DATADIR}/henge-kv COMPONENT kv)
    install(PROGRAMS ${kv}/run TYPE BIN RENAME henge-kv-run COMPONENT kv)
    # The shell's `.` searches PATH.
    install(PROGRAMS ${kv}/practice.sh TYPE BIN RENAME henge-practice.sh COMPONENT kv)
endif()
