#include "cli/policy/policy_ends.h"

static void text_add(void *texts, const struct problem *problem)
{
    value_add(texts, value_string(problem->text));
}

void policy_ends_add(const Tccp__ReferencesReply *references, const Tccp__ReferenceStatus *set,
                     struct value *texts)
{
    problems_find_in_reference(references, set, text_add, texts);
}
