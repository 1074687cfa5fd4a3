# The scripts and sample files that the manual tells an operator to run or copy. docs/building.md lists them.
set(packaging ${PROJECT_SOURCE_DIR}/packaging)
set(kv ${PROJECT_SOURCE_DIR}/replication/examples/kv)
set(deploy ${kv}/deploy)

# Writes `input` to `output`, with every `old` replaced by `new`.
function(henge_copy_replacing input output old new)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${input})
    file(READ ${input} text)
    string(REPLACE "${old}" "${new}" text "${text}")
    file(CONFIGURE OUTPUT ${output} CONTENT "${text}" @ONLY)
endfunction()

# The sample units name no directory, so that systemd finds the program under /usr/local as well as /usr.
set(made ${PROJECT_BINARY_DIR}/packaging/henge)
henge_copy_replacing(${packaging}/henged.service ${made}/henged.service /usr/bin/ "")
install(FILES ${packaging}/henged.conf ${made}/henged.service
    DESTINATION ${CMAKE_INSTALL_DATADIR}/henge COMPONENT programs)
install(DIRECTORY ${packaging}/container DESTINATION ${CMAKE_INSTALL_DATADIR}/henge COMPONENT programs
    FILES_MATCHING PATTERN *.yaml)

# It serves both servers, so it goes in the package on which both depend.
install(PROGRAMS ${kv}/migrate TYPE BIN RENAME henge-migrate COMPONENT programs)

# The servers' files are made from the templates in replication/packaging/server.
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
    configure_file(${PROJECT_SOURCE_DIR}/replication/packaging/server/conf.in ${made}/conf @ONLY)
    configure_file(${PROJECT_SOURCE_DIR}/replication/packaging/server/service.in ${made}/service @ONLY)
    henge_copy_replacing(${made}/service ${made}/${package}.service /usr/bin/ "")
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
