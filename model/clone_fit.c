#include "model/clone_fit.h"

#define WAL_BYTES (UINT64_C(32) << 20) /* a copy gets at least two segments */

/* A member without tablespaces does not know their disks yet. An older release tells no size. */
static uint64_t find_copy_bytes(const DataSizes *own, const DataSizes *source) {
    if (!source->is_measured)
        return own->all;
    return own->all > own->without_tablespaces ? source->all : source->without_tablespaces;
}

enum clone_fit clone_find_fit(const DataSizes *own, const DataSizes *source, const char *why_old_stays,
                              struct error *error) {
    uint64_t needed = find_copy_bytes(own, source) + WAL_BYTES;
    bool may_discard = why_old_stays == NULL && own->all > 0;
    uint64_t available = may_discard ? own->fits_instead : own->fits_beside;
    /* The source grows during the copy, so a tight fit beside the old data would end with a full disk. */
    if (!own->is_measured || own->fits_beside >= needed + (may_discard ? needed / 20 : 0))
        return FITS_BESIDE;
    if (available >= needed)
        return FITS_INSTEAD;
    if (available == 0 && why_old_stays != NULL) {
        (void)error_set(error, "a copy and its WAL do not fit beside the old data; %s", why_old_stays);
        return FITS_NOT;
    }
    (void)error_set(error, "a clone needs %s, but its disk has space for only %s%s%s",
                    size_text(needed, (char[SIZE_TEXT_MAX]){0}), size_text(available, (char[SIZE_TEXT_MAX]){0}),
                    why_old_stays != NULL ? "; " : "", why_old_stays != NULL ? why_old_stays : "");
    return FITS_NOT;
}
