# Writes OUTPUT, a C file with the contents of FOLDER's page: cmake -DOUTPUT=... -DFOLDER=... -P
set(text "/* Written by tools/http/page_files.cmake. */\n#include \"tools/http/page_files.h\"\n\n")
set(rows "")
foreach(row "/|index.html|text/html" "/page.css|page.css|text/css" "/page.js|page.js|text/javascript"
        "/members.js|members.js|text/javascript" "/load.js|load.js|text/javascript")
    string(REPLACE "|" ";" row "${row}")
    list(GET row 0 path)
    list(GET row 1 name)
    list(GET row 2 type)
    string(MAKE_C_IDENTIFIER "${name}" array)
    file(READ ${FOLDER}/${name} digits HEX)
    string(REGEX REPLACE "(..)" "'\\\\x\\1'," bytes "${digits}")
    string(APPEND text "static const char ${array}[] = {${bytes}};\n")
    string(APPEND rows
        "    {\"${path}\", \"${type}; charset=utf-8\", ${array}, sizeof(${array})},\n")
endforeach()
string(APPEND text "\nconst struct page_file page_files[] = {\n${rows}    {NULL, NULL, NULL, 0},\n};\n")
file(WRITE ${OUTPUT} "${text}")
