# The scripts and sample files that the manual tells an operator to run or copy. docs/building.md lists them.
set(packaging ${PROJECT_SOURCE_DIR}/packaging)

# Writes `input` to `output`, with every `old` replaced by `new`.
function(henge_copy_replacing input output old new)
    set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${input})
    file(READ ${input} text)
    string(REPLACE "${old}" "${new}" text "${text}")
    file(CONFIGURE OUTPUT ${output} CONTENT "${text}" @ONLY)
endfunction()

# systemd searches these directories. For them, the sample units name none, so the prefix may be chosen late.
set(HENGE_UNIT_BINDIR "${CMAKE_INSTALL_FULL_BINDIR}/")
if(HENGE_UNIT_BINDIR MATCHES "^(/usr(/local)?)?/s?bin/+$")
    set(HENGE_UNIT_BINDIR "")
endif()

set(made ${PROJECT_BINARY_DIR}/packaging/henge)
henge_copy_replacing(${packaging}/henged.service ${made}/henged.service /usr/bin/ "${HENGE_UNIT_BINDIR}")
install(FILES ${packaging}/henged.conf ${made}/henged.service
    DESTINATION ${CMAKE_INSTALL_DATADIR}/henge COMPONENT programs)
install(DIRECTORY ${packaging}/container DESTINATION ${CMAKE_INSTALL_DATADIR}/henge COMPONENT programs
    FILES_MATCHING PATTERN *.yaml)
