# Overrides those settings of a parent project or a packager with which henge would not build, or not work.
# All others apply, such as the build type, sanitizers and hardening. Nothing here affects the parent's targets.

# Files reuse the names of static functions, and some libraries select objects by their file names.
set(CMAKE_UNITY_BUILD OFF)
# base/assert.h would hide <assert.h>.
set(CMAKE_INCLUDE_CURRENT_DIR OFF)

# The static libraries are made with ld -r and objcopy, which need machine code in the objects.
set(CMAKE_INTERPROCEDURAL_OPTIMIZATION OFF)
string(TOUPPER "${CMAKE_BUILD_TYPE}" build_type)
set(CMAKE_INTERPROCEDURAL_OPTIMIZATION_${build_type} OFF)
if(HENGE_LIBRARY_ONLY OR "${CMAKE_C_FLAGS} ${CMAKE_C_FLAGS_${build_type}}" MATCHES "-flto")
    add_compile_options(-fno-lto)
endif()

if(PROJECT_IS_TOP_LEVEL)
    return()
endif()

# The parent's headers must not hide ours.
include_directories(BEFORE ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/include)

# Its linters, code generators and warnings are meant for its own code.
foreach(tool C_CLANG_TIDY C_CPPCHECK C_CPPLINT C_INCLUDE_WHAT_YOU_USE AUTOMOC AUTORCC AUTOUIC)
    set(CMAKE_${tool} "")
endforeach()
set(last_flags "-std=c${CMAKE_C_STANDARD} -fPIC -fno-fast-math -fno-lto")
if(NOT HENGE_WERROR)
    string(APPEND last_flags " -w")
endif()

# The last flag wins. add_compile_options would not do, because the options of a target that the parent has
# passed to link_libraries come after it.
string(REPLACE "<FLAGS>" "<FLAGS> ${last_flags}" CMAKE_C_COMPILE_OBJECT "${CMAKE_C_COMPILE_OBJECT}")
