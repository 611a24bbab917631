/* The limits of rotation (docs/internals/rotation.md). */
#ifndef TCCP_PERIMETER_EPOCH_H
#define TCCP_PERIMETER_EPOCH_H

enum {
    ROTATION_COUNT_MAX = 255,
    /* A rotation skips the epochs whose endorsed seeds were lost before they took effect. */
    EPOCH_STEP_MAX = 16,
    EPOCH_AGE_MAX = ROTATION_COUNT_MAX * EPOCH_STEP_MAX,
};

#endif
