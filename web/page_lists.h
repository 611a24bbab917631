/* What the page's lists contain. page_table.h sorts, filters and writes them. Pure. */
#ifndef TCCP_WEB_PAGE_LISTS_H
#define TCCP_WEB_PAGE_LISTS_H

#include "web/snapshot.h"

#include "lib/base/text.h"

/* The colour of an item. Lists are sorted in this order. */
enum tone { TONE_BAD, TONE_WARN, TONE_BUSY, TONE_GOOD, TONE_IDLE };
/* Its class in the style sheet. */
const char *tone_class(enum tone tone);

struct page_item {
    const char *name; /* NULL: the item is not listed */
    const char *state;
    enum tone tone;
    const char *keywords[4];  /* what else a search finds it by; each may be NULL */
    bool is_state_good;       /* even if something else about the item is not */
    const Tccp__VmStatus *vm; /* If it is set, the name links to the page of this VM. */
    size_t index;
};

/* A line below an item. Either part may be empty. */
struct page_note {
    char text[640], command[256];
};

enum page_audience { FOR_STAFF = 1, FOR_CUSTOMERS = 2, FOR_ALL = FOR_STAFF | FOR_CUSTOMERS };

#define PAGE_COUNT_UNKNOWN SIZE_MAX

struct page_list {
    const char *key, *title;
    enum page_audience audience;
    const char *columns[9]; /* a phone shows the first three */
    const char *if_empty;   /* a hint */
    const char *remark;     /* below a list that is not empty, or NULL */
    size_t overview_count;
    bool keeps_order;
    size_t (*count)(const struct web_snapshot *snapshot);
    struct page_item (*item)(const struct web_snapshot *snapshot, size_t index);
    /* Writes the cells that follow the name and the state. The note starts out empty. */
    void (*cells)(struct writer *out, const struct web_snapshot *snapshot,
                  const struct page_item *item, struct page_note *note);
};

/* The lists that the snapshot's identity gets, in the order of the page. NULL follows the last. */
const struct page_list *page_list_at(const struct web_snapshot *snapshot, size_t index);

/* --- what the lists share with the page of a VM --- */

void page_age_cell(struct writer *out, const struct web_snapshot *snapshot, uint64_t time_s);
enum tone page_condition_tone(const char *disk_condition);
enum tone page_protection_tone(const struct vm_protection *protection);
struct page_item page_report_item(const struct web_report *report);
bool page_node_is_closed(const Tccp__NodeStatus *node);

/* The id for a link. It is all zeroes if the listed one is malformed. */
struct hex_digest page_vm_id(const Tccp__VmStatus *vm);
/* Its first address, or "". */
const char *page_vm_address(const Tccp__VmStatus *vm);
enum tone page_vm_state_tone(const Tccp__VmStatus *vm);
/* The worst of its state, health, disks and network. */
enum tone page_vm_tone(const Tccp__VmStatus *vm);
/* Adds what the coordinator says is wrong with it. */
void page_vm_note(const Tccp__VmStatus *vm, struct page_note *note);
/* Sets the note's command to "tccpctl WORDS VM", in a form that is safe to paste. */
void page_vm_command(struct page_note *note, const struct web_snapshot *snapshot, const char *words,
                     const Tccp__VmStatus *vm);
/* Writes its labels without verifying their signature. Returns false if it has none. */
bool page_vm_labels_write(struct writer *out, const Tccp__VmStatus *vm);

#endif
