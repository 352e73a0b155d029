/* Lets a message be larger than 64 kB with the nanopb library of the distributions, which is built without
 * PB_FIELD_32BIT. The build includes this before the generated descriptors, and nowhere else.
 *
 * That option widens pb_size_t, which holds a field's tag, its number of elements, and the size of one element. A
 * field's offset has 32 bits with or without it, in a descriptor of four words and in the code that reads one. Only two
 * checks at compile time limit the offset, and this file replaces them. tests/unit/model/test_wide_state.c holds the
 * installed library to that. */
#pragma once
#include <pb.h>

#undef PB_FIELDINFO_ASSERT_4
#define PB_FIELDINFO_ASSERT_4(tag, type, data_offset, data_size, size_offset, array_size)              \
    _Static_assert((tag) <= PB_SIZE_MAX && (data_size) <= PB_SIZE_MAX && (array_size) <= UINT16_MAX && \
                       (size_offset) <= INT8_MAX,                                                      \
                   "one element of field " #tag " is too large for nanopb, or the field has too many");

/* For the generator's #error. pb.h has chosen its types already. */
#define PB_FIELD_32BIT 1
