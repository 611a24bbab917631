#include "cli/common/typo.h"

#include "lib/base/arithmetic.h"

#include <ctype.h>
#include <stdio.h>

enum { CHARACTERS_PER_MISTAKE = 3, MISTAKE_COUNT_MAX = 2 };

/* Counts the characters that are missing, extra, wrong, or swapped with their neighbour. */
static size_t distance_of(struct view one, struct view other)
{
    uint8_t costs[TYPO_LENGTH_MAX + 1][TYPO_LENGTH_MAX + 1];

    for (size_t i = 0; i <= one.size; i++) {
        for (size_t k = 0; k <= other.size; k++) {
            size_t cost = i + k;

            if (i > 0 && k > 0) {
                cost = costs[i - 1][k - 1];
                cost += tolower(one.data[i - 1]) != tolower(other.data[k - 1]);
                cost = min_u64(cost, 1 + min_u64(costs[i - 1][k], costs[i][k - 1]));
            }
            if (i > 1 && k > 1 && one.data[i - 1] == other.data[k - 2] &&
                one.data[i - 2] == other.data[k - 1]) {
                cost = min_u64(cost, costs[i - 2][k - 2] + 1U);
            }
            costs[i][k] = (uint8_t)cost;
        }
    }
    return costs[one.size][other.size];
}

void typo_offer(struct typo *typo, struct view word)
{
    const size_t length = max_u64(typo->typed.size, word.size);
    size_t distance;

    if (length > TYPO_LENGTH_MAX) {
        return;
    }
    distance = distance_of(typo->typed, word);
    if (distance <= min_u64(length / CHARACTERS_PER_MISTAKE, MISTAKE_COUNT_MAX) &&
        (!*typo->meant || distance < typo->distance)) {
        (void)snprintf(typo->meant, sizeof typo->meant, "%.*s", (int)word.size,
                       (const char *)word.data);
        typo->distance = distance;
    }
}
