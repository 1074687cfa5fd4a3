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

# Installs the .pc file that is made from a template.
function(henge_install_pc template)
    if(IS_ABSOLUTE "${CMAKE_INSTALL_LIBDIR}")
        set(pc_prefix "${CMAKE_INSTALL_PREFIX}")
    else()
        # The file finds its prefix from where it is, so `cmake --install --prefix` may choose it late.
        file(RELATIVE_PATH to_prefix "/prefix/${CMAKE_INSTALL_LIBDIR}/pkgconfig" /prefix)
        string(REGEX REPLACE "/$" "" pc_prefix "\${pcfiledir}/${to_prefix}")
    endif()
    # An absolute directory replaces the prefix.
    cmake_path(APPEND pc_libdir "\${prefix}" "${CMAKE_INSTALL_LIBDIR}")
    cmake_path(APPEND pc_includedir "\${prefix}" "${CMAKE_INSTALL_INCLUDEDIR}")
    foreach(path pc_prefix pc_libdir pc_includedir)
        string(REPLACE " " "\\ " ${path} "${${path}}")
    endforeach()
    cmake_path(GET template STEM LAST_ONLY name)
    configure_file(${template} ${PROJECT_BINARY_DIR}/${name} @ONLY)
    install(FILES ${PROJECT_BINARY_DIR}/${name} DESTINATION ${CMAKE_INSTALL_LIBDIR}/pkgconfig COMPONENT development)
endfunction()

henge_install_pc(${PROJECT_SOURCE_DIR}/cmake/henge.pc.in)

if(TARGET henge_jemalloc)
    # Not in the export: hengeConfig.cmake describes it, with jemalloc found on the user's machine.
    install(TARGETS henge_jemalloc ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR} COMPONENT development)
    henge_install_pc(${PROJECT_SOURCE_DIR}/cmake/henge_jemalloc.pc.in)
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
set(documents ${CMAKE_INSTALL_DOCDIR})
if(NOT PROJECT_IS_TOP_LEVEL) # that directory may have the parent's changelog
    set(documents ${CMAKE_INSTALL_DATAROOTDIR}/doc/henge)
endif()
install(FILES ${PROJECT_SOURCE_DIR}/CHANGELOG.md DESTINATION ${documents} COMPONENT programs)
