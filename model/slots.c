#include "model/slots.h"

uint32_t slots_in_use(const History *history) {
    uint32_t set = 0;
    for (unsigned i = 0; i < history->slots_count; i++)
        if (history->slots[i].made && !history->slots[i].dropped)
            set |= 1u << i;
    return set;
}

uint32_t slots_at_risk(const History *history, const Observation *primary, const Observation *next) {
    return slots_in_use(history) & primary->slots_ready & ~next->slots_ready;
}

unsigned slots_count(uint32_t set) {
    unsigned count = 0;
    for (; set != 0; set &= set - 1)
        count++;
    return count;
}

const char *slots_first_name(const History *history, uint32_t set) {
    for (unsigned i = 0; i < history->slots_count; i++)
        if ((set & 1u << i) != 0)
            return history->slots[i].name;
    return NULL;
}
