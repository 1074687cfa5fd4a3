/* script.h - runs the Lua scripts of EVAL, which are untrusted input. Any thread.
 *
 * A script has no access to files, modules, bytecode or anything that another call has left behind
 * (library.h), and its time and memory are limited (sandbox.h, budget.h). It affects nothing except
 * through the commands that it passes to `execute`. */
#ifndef REPLICATION_SERVERS_FRONTEND_SCRIPTING_SCRIPT_H
#define REPLICATION_SERVERS_FRONTEND_SCRIPTING_SCRIPT_H

#include "replication/servers/frontend/scripting/interpreter.h"

enum { SCRIPT_BYTES_MAX = 256 * 1024 };

/* Appends the script's reply, which may be an error. If the script has exceeded a limit or needs
 * something that kv lacks, returns an error instead, which is valid until the thread's next call.
 * The caller must then discard the reply and the effects of the commands. Call budget_begin
 * first. */
const char *script_run(const struct script_call *call, struct buffer *reply);
/* Compiles a script without running it. Returns false and appends an error if that fails. */
bool script_check(struct slice source, struct buffer *error);
/* Returns the error for any script of this size, or NULL if it is allowed. */
const char *script_refusal(size_t source_size);

/* What a first line such as "#!lua flags=no-writes" declares. Other flags have no meaning here. */
enum script_access { SCRIPT_UNDECLARED, SCRIPT_MAY_WRITE, SCRIPT_NO_WRITES };
enum script_access script_declared_access(struct slice source);

void script_configure(bool is_enabled); /* for the process; call it before any thread starts */
#endif
