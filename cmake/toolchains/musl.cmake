# Debian's musl-gcc, with the libraries that tools/dev/cross builds. By default, that wrapper would
# run Debian's GCC instead of the one on PATH.
set(CMAKE_C_COMPILER env REALGCC=gcc musl-gcc)
get_filename_component(musl_root ${CMAKE_CURRENT_LIST_DIR}/../../build/musl/root ABSOLUTE)
set(CMAKE_C_STANDARD_INCLUDE_DIRECTORIES ${musl_root}/include)
set(ENV{PKG_CONFIG_LIBDIR} ${musl_root}/lib/pkgconfig)
