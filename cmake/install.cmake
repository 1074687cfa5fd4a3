# Installing: libraries, headers, henge.pc and the CMake package. The programs: tools/CMakeLists.txt.
include(CMakePackageConfigHelpers)

set(HENGE_CMAKE_DIR ${CMAKE_INSTALL_LIBDIR}/cmake/henge)

install(DIRECTORY ${PROJECT_SOURCE_DIR}/include/henge DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}
    COMPONENT development)
install(TARGETS henge_shared henge_static EXPORT hengeTargets
    LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT library NAMELINK_COMPONENT development
    ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT development)
install(FILES ${PROJECT_SOURCE_DIR}/packaging/tsan.supp DESTINATION ${CMAKE_INSTALL_DATADIR}/henge
    COMPONENT development)

# The .pc files find their prefix from where they lie, so `cmake --install --prefix` may choose it late.
file(RELATIVE_PATH HENGE_PREFIX_FROM_PC
    /prefix/${CMAKE_INSTALL_LIBDIR}/pkgconfig /prefix)
string(REGEX REPLACE "/$" "" HENGE_PREFIX_FROM_PC "${HENGE_PREFIX_FROM_PC}")
configure_file(${PROJECT_SOURCE_DIR}/cmake/henge.pc.in ${PROJECT_BINARY_DIR}/henge.pc @ONLY)
install(FILES ${PROJECT_BINARY_DIR}/henge.pc DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT development)

if(TARGET henge_jemalloc)
    # Not in the export: hengeConfig.cmake describes it, with jemalloc found on the user's machine.
    install(TARGETS henge_jemalloc ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT development)
    configure_file(${PROJECT_SOURCE_DIR}/cmake/henge_jemalloc.pc.in
        ${PROJECT_BINARY_DIR}/henge_jemalloc.pc @ONLY)
    install(FILES ${PROJECT_BINARY_DIR}/henge_jemalloc.pc
        DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT development)
endif()

install(EXPORT hengeTargets NAMESPACE henge:: DESTINATION ${HENGE_CMAKE_DIR} COMPONENT development)
configure_package_config_file(${PROJECT_SOURCE_DIR}/cmake/hengeConfig.cmake.in
    ${PROJECT_BINARY_DIR}/hengeConfig.cmake INSTALL_DESTINATION ${HENGE_CMAKE_DIR}
    PATH_VARS CMAKE_INSTALL_INCLUDEDIR CMAKE_INSTALL_LIBDIR)
# Applications written for an earlier 0.x release build unchanged.
write_basic_package_version_file(${PROJECT_BINARY_DIR}/hengeConfigVersion.cmake
    COMPATIBILITY SameMajorVersion)
install(FILES ${PROJECT_BINARY_DIR}/hengeConfig.cmake ${PROJECT_BINARY_DIR}/hengeConfigVersion.cmake
    DESTINATION ${HENGE_CMAKE_DIR} COMPONENT development)

install(FILES ${PROJECT_SOURCE_DIR}/packaging/prometheus/alerts.yml
    ${PROJECT_SOURCE_DIR}/packaging/prometheus/dashboard.json
    DESTINATION ${CMAKE_INSTALL_DATADIR}/henge/prometheus COMPONENT programs)
install(FILES ${PROJECT_SOURCE_DIR}/CHANGELOG.md DESTINATION ${CMAKE_INSTALL_DATAROOTDIR}/doc/henge
    COMPONENT programs)
