/* page_files.c - see page_files.h. */
#include "tools/http/page_files.h"

static const unsigned char index_html[] = {
#embed "page/index.html"
};
static const unsigned char page_css[] = {
#embed "page/page.css"
};
static const unsigned char page_js[] = {
#embed "page/page.js"
};
static const unsigned char members_js[] = {
#embed "page/members.js"
};
static const unsigned char patch_js[] = {
#embed "page/patch.js"
};
static const unsigned char load_js[] = {
#embed "page/load.js"
};

#define PAGE_FILE(path, type, bytes)                                                               \
    { path, type "; charset=utf-8", (const char *)(bytes), sizeof(bytes) }

const struct page_file page_files[] = {
    PAGE_FILE("/", "text/html", index_html),
    PAGE_FILE("/page.css", "text/css", page_css),
    PAGE_FILE("/page.js", "text/javascript", page_js),
    PAGE_FILE("/members.js", "text/javascript", members_js),
    PAGE_FILE("/patch.js", "text/javascript", patch_js),
    PAGE_FILE("/load.js", "text/javascript", load_js),
    {0},
};
