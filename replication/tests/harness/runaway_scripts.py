"""Lua scripts that would stall a server or exhaust its memory, if it had no limits."""

ZEROS = "local s = ('\\0'):rep(1e6)"  # comparing strings takes a call for each zero byte
SPARSE = "local t = {" + ", ".join(f"[{2**power}] = 1" for power in range(28, -1, -1)) + "}"

RUNAWAY_SCRIPTS = {
    "endless loop": "while true do end",
    "endless commands": "while true do redis.pcall('incr', KEYS[1]) end",
    "loop that catches errors": "while true do pcall(function() while true do end end) end",
    "loop in an error handler": "local function f() while true do end end xpcall(f, f)",
    "endless tail calls": "local function f() return f() end return f()",
    "deep recursion": "local function f() return 1 + f() end return f()",
    "deep recursion through C": "local function f() return ('a'):gsub('.', f) end return f()",
    "huge string": "return ('x'):rep(2^30)",
    "huge string, caught": "return pcall(string.rep, 'x', 2^30)",
    "doubling string": "local s = 'x' while true do s = s .. s end",
    "huge table": "local t = {} for i = 1, 1e9 do t[i] = i end",
    "many small tables": "local t while true do t = {t, t, t, t} end",
    "many large strings":
        "local s, t = ('x'):rep(1e5), {} for i = 1, 1e6 do t[i] = s .. i end",
    "exponential pattern": "return ('a'):rep(200):find(('a*'):rep(30) .. 'b')",
    "quadratic pattern": "return ('('):rep(5e5):find('%b()')",
    "deep pattern": "return ('a'):rep(9000):match(('a?'):rep(9000))",
    "long template": "return ('a'):rep(1e5):gsub('(b?)', ('%1'):rep(1e5))",
    "slow comparisons": f"{ZEROS} local t = s .. 'x' while s < t do end",
    "slow sort": f"{ZEROS} local t = {{}} for i = 1, 1e4 do t[i] = s end table.sort(t)",
    "slow conversions": "local s = ('1'):rep(1e6) while true do local _ = s + 1 end",
    "insert far below 1": "table.insert({}, -1e9, 1)",
    "remove from a sparse table": f"{SPARSE} table.remove(t, 1)",
    "cyclic reply": "local t = {} t[1] = t return t",
    "exponential reply": "local t = {} for i = 1, 60 do t = {t, t} end return t",
    "large value": "redis.call('setrange', KEYS[1], 16e6, 'x') "
                   "while true do redis.call('bitcount', KEYS[1]) end",
    "slow to compile": "local a if " + "a or " * 50000 + "a then end",
}
