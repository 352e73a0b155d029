#include "model/operation.h"

const char *operation_kind_name(enum operation_kind kind) {
    static const char *const names[] = {"nothing",   "initdb",     "adopt",    "clone",     "rewind",  "start",
                                        "stop",      "kill",       "detach",   "follow",    "fetch",   "promote",
                                        "rule",      "checkpoint", "pause",    "admit",     "compare", "label",
                                        "take back", "recover",    "restore",  "verify",    "replace", "trim",
                                        "delay",     "hide",       "exchange", "unarchive", "evict"};
    return (unsigned)kind < sizeof names / sizeof *names ? names[kind] : "unknown";
}
