/* core/health/condition_text.h - lets a rule write the texts of a struct henge_condition_state. */
#ifndef CORE_HEALTH_CONDITION_TEXT_H
#define CORE_HEALTH_CONDITION_TEXT_H

#include <stdio.h>

#define CONDITION_CAUSE(out, ...) ((void)snprintf((out)->cause, sizeof((out)->cause), __VA_ARGS__))
#define CONDITION_REMEDY(out, ...)                                                                 \
    ((void)snprintf((out)->remedy, sizeof((out)->remedy), __VA_ARGS__))

#endif
