#!/usr/bin/env bash
# Plants what tools/dev/checks/style must refuse in a small copy of the tree, and what it must let pass.
# Tier: long.
. "$(dirname "$0")/common.sh"
if ! command -v clang-format >/dev/null; then
    echo "skipped: needs the program clang-format" >&2
    exit 77
fi
for folder in include/henge base core services ring membership io admin tools replication examples bench tests; do
    mkdir -p "$scratch/tree/$folder"
done
cp "$top/.clang-format" "$scratch/tree/"
mkdir -p "$scratch/tree/tools/dev/checks"
cp "$top/tools/dev/checks/style" "$scratch/tree/tools/dev/checks/"
cp "$top/base/clock.c" "$top/base/clock.h" "$top/base/list.h" "$scratch/tree/base/"
cd "$scratch/tree"

# function_of LINES: a function of so many lines, signature and closing brace counted.
function_of() {
    awk -v lines="$1" 'BEGIN {
        print "int planted(int value);\n"
        print "int planted(int value) {"
        for (i = 2; i < lines - 1; i++) print "    value += " i ";"
        print "    return value;\n}"
    }'
}

# refused FILE RULE-BEHIND-THE-LINE: the planted text comes on stdin
refused() {
    cat >"$1"
    expect 1 "$1:$2" tools/dev/checks/style
    rm "$1"
}

expect 0 "clean" tools/dev/checks/style
# The layouts of clang-format 14 and 19 both pass.
printf '#define ROW(name)%82s\\\n    { #name, name }\nint planted = (int) ~(1);\n' '' >ring/planted.c
printf '#define COLUMN(name) {#name, name}\nint other = (int)~(1);\n' >>ring/planted.c
expect 0 "clean" tools/dev/checks/style
rm ring/planted.c
repeated() { # LINE COUNT
    awk -v line="$1" -v count="$2" 'BEGIN { for (i = 0; i < count; i++) print line }'
}

refused ring/planted.c "3: a function of 90 lines, the limit is 70" < <(function_of 90)
refused ring/planted.c "3: a function of 71 lines, the limit is 70" < <(function_of 71)
refused tests/planted.c "1: a function of 72 lines" < <(
    printf 'static int planted(int first,\n                   int second) {\n'
    repeated '    first += second;' 69
    echo '}'
)
refused tests/planted.c "1: a function of 72 lines" < <(
    echo 'Test(planted, planted, .timeout = 10) {'
    repeated '    work();' 70
    echo '}'
)
function_of 70 >ring/planted.c
expect 0 "clean" tools/dev/checks/style
rm ring/planted.c

refused io/planted.c "1: not as clang-format writes it" <<<'int  planted( void );'
refused io/planted.c "1: a comment of more than 100 columns" < <(printf '/* %098d */\n' 0)
refused io/planted.c "601: a file of 601 lines" < <(repeated 'int planted(void);' 601)
repeated 'int planted(void);' 401 >io/planted.c
expect 0 "note: io/planted.c has 401 lines" tools/dev/checks/style
rm io/planted.c

for word in strcpy strcat sprintf vsprintf gets strtok atoi atol rand srand alloca; do
    refused membership/planted.c "2: forbidden: a function of" <<<"int x;
int y = $word(x);"
done
printf 'int brand(void);\nint y = my_strcpy_s(1);\n' >membership/planted.c
expect 0 "clean" tools/dev/checks/style
rm membership/planted.c
for word in TO''DO FIX''ME XX''X; do
    refused base/planted.c "1: forbidden: a note-to-self" <<<"/* $word: later */"
done
refused planted.md "2: blanks at the end of the line" < <(printf 'one\ntwo \n')
refused planted.md "1: no newline at the end of the file" < <(printf 'one')
refused ring/planted.h "1: the first directive must be #ifndef RING_PLANTED_H" \
    < <(printf '#ifndef PLANTED_H\n#define PLANTED_H\n#endif\n')
printf '#ifndef HENGE_PLANTED_H\n#define HENGE_PLANTED_H\n#endif\n' >include/henge/planted.h
expect 0 "clean" tools/dev/checks/style
finish
