# The scripts and sample files that the manual tells an operator to run or copy. docs/building.md lists them.
set(packaging ${PROJECT_SOURCE_DIR}/packaging)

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
