/* Where a remedy must be typed. Members send a remedy as one text without a field for the host, so its first word is
 * part of the protocol and must never be reworded. */
#pragma once
#include "base/str.h"

#define REMEDY_ON(host) "on " host /* begins a remedy for another host than the one with the problem */

enum remedy_place {
    REMEDY_AT_PROBLEM,    /* on the host that has the problem */
    REMEDY_AT_NAMED_HOST, /* see REMEDY_ON */
    REMEDY_AT_ANY_HOST,   /* it is a ttorch command */
};

static inline enum remedy_place remedy_place_of(const char *remedy) {
    if (str_starts_with(remedy, "ttorch "))
        return REMEDY_AT_ANY_HOST;
    return str_starts_with(remedy, REMEDY_ON("")) ? REMEDY_AT_NAMED_HOST : REMEDY_AT_PROBLEM;
}
