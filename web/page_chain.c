#include "web/page_chain.h"

#include "web/html.h"

#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/base/time_text.h"
#include "lib/client/vm/vm_state.h"

enum mark { MARK_VERIFIED, MARK_OPEN, MARK_CLAIMED, MARK_UNCHECKED, MARK_FAILED };
enum link { LINK_HOLDERS, LINK_LIST, LINK_COORDINATOR, LINK_NODE, LINK_VM };

enum { DATE_LENGTH = sizeof "2026-01-02" - 1 };

/* The caller continues with the link's facts, and then with a paragraph on what was checked. */
static void link_begin(struct writer *out, enum link link, enum mark mark)
{
    static const struct {
        const char *class, *word;
    } marks[] = {
        [MARK_VERIFIED] = {"good", "✓ Verified"},
        [MARK_OPEN] = {"warn open", "! Not proved closed"},
        [MARK_CLAIMED] = {"idle claimed", "? Coordinator’s word"},
        [MARK_UNCHECKED] = {"idle unchecked", "– Not verified"},
        [MARK_FAILED] = {"bad failed", "✕ Failed"},
    };
    static const struct {
        const char *title, *icon;
    } links[] = {
        [LINK_HOLDERS] = {"Key holders", "M11 13a4.5 4.5 0 1 0 .01 .01l9-9M17 7l3 3M14 10l2 2"},
        [LINK_LIST] = {"Signed list", "M6 3h8l4 4v14H6zM14 3v4h4M9 12h6M9 16h6"},
        [LINK_COORDINATOR] = {"Coordinator", "M12 3l7.8 4.5v9L12 21l-7.8-4.5v-9zM12 9.5a2.5 "
                                             "2.5 0 1 0 .01 0"},
        [LINK_NODE] = {"Node", "M4 4h16v7H4zM4 13h16v7H4zM7 7.5h2M7 16.5h2"},
        [LINK_VM] = {"This VM", "M3 5h18v12H3zM8 21h8M7 9l2.5 2L7 13M12 13h4"},
    };

    html(out,
         "\n<li class='%s'><svg viewBox='0 0 24 24' aria-hidden=true><path d='%s'/></svg>"
         "<h3>%s</h3><span class=state>%s</span><b>",
         marks[mark].class, links[link].icon, links[link].title, marks[mark].word);
}

static void manifest_write(struct writer *out, const struct web_detail *detail)
{
    const struct web_check *check = &detail->manifest;

    if (check->outcome != OUTCOME_HELD) {
        link_begin(out, LINK_LIST, check->outcome == OUTCOME_FAILED ? MARK_FAILED : MARK_UNCHECKED);
        html(out, "Manifest</b><p>The reason is below.");
        return;
    }
    link_begin(out, LINK_LIST, MARK_VERIFIED);
    html(out,
         "Manifest %s, %s host%s</b><p>The key holders signed this list of the hosts and of what "
         "they may boot.",
         count_show(detail->manifest_version).text,
         count_show(detail->member_count + detail->node_count).text,
         detail->member_count + detail->node_count == 1 ? "" : "s");
}

static void coordinator_write(struct writer *out, const struct web_detail *detail, bool is_closed)
{
    struct time_shown end = time_show(detail->trust.endorsement.not_after_s);

    end.text[DATE_LENGTH] = '\0';
    link_begin(out, LINK_COORDINATOR, MARK_VERIFIED);
    html(out, "Endorsed until <time>%s</time></b><p>It holds the key that they endorsed.%s",
         end.text, is_closed ? " They also signed that it runs on closed hosts." : "");
}

static void proved_write(struct writer *out, const struct web_detail *detail, bool is_closed)
{
    const struct proof_fields *fields = &detail->report.fields;
    const bool is_rescue = !digest_is_zero(&fields->rescue_image);

    link_begin(out, LINK_NODE, is_closed ? MARK_VERIFIED : MARK_OPEN);
    html(out, "<samp>%s</samp></b><p>It proved that it has this VM’s key. %s",
         hex_short(VIEW_OF_ARRAY(fields->pseudonym)).text,
         is_closed ? "The coordinator signed that it is a closed host."
                   : "Nothing in the proof shows that its root is kept out.");
    link_begin(out, LINK_VM, MARK_VERIFIED);
    html(out, "%s <samp>%s</samp></b><p>The node’s proof names this VM and %s.",
         is_rescue ? "Rescue image" : "Image",
         hex_short(digest_view(is_rescue ? &fields->rescue_image : &fields->image)).text,
         is_rescue ? "a rescue image, which it runs instead of its own system"
                   : "the image that it was launched from");
}

static void unproved_write(struct writer *out, const struct web_detail *detail)
{
    const Tccp__VmStatus *vm = detail->vm;
    const struct vm_protection *protection = &detail->verification.protection;
    const bool has_failed = protection->level == PROTECTION_FAILED;

    if (vm_has_ended(vm) || vm->pseudonym.len == 0) {
        link_begin(out, LINK_NODE, MARK_UNCHECKED);
        html(out, "None</b><p>The coordinator says that no node runs this VM.");
    } else {
        link_begin(out, LINK_NODE, MARK_CLAIMED);
        html(out, "<samp>%s</samp></b><p>The coordinator names this node. No proof confirms that.",
             hex_short(protobuf_view(vm->pseudonym)).text);
    }
    link_begin(out, LINK_VM, has_failed ? MARK_FAILED : MARK_UNCHECKED);
    html(out, "No %s proof</b><p>", has_failed ? "valid" : "current");
    if (*detail->proof.reason) {
        html(out, "The reason is below.");
    } else if (has_failed) {
        html(out, "What the coordinator showed of this VM did not hold.");
    } else if (protection->has_ended) {
        html(out, "This machine verified an earlier run at %s.",
             time_show_brief(protection->verified_at_s).text);
    } else {
        html(out, "Only a running VM has a proof, and only its key can verify it.");
    }
}

/* A reason can be too long for the column of its link. */
static void reason_write(struct writer *out, const struct web_check *check)
{
    if (check->outcome != OUTCOME_HELD && *check->reason) {
        html(out, "<p class=reason>%s", check->reason);
    }
}

void page_chain_write(struct writer *out, const struct web_detail *detail)
{
    const struct vm_protection *protection = &detail->verification.protection;
    const struct perimeter_root *root = &detail->trust.root;
    const bool is_proved =
        detail->proof.outcome == OUTCOME_HELD && protection->level != PROTECTION_FAILED;
    const bool is_closed = is_proved && vm_protection_is_protected(protection);

    html(out, "<ol id=chain>");
    link_begin(out, LINK_HOLDERS, MARK_VERIFIED);
    html(out, "%zu of %zu must sign</b><p>Their keys match the perimeter id that you have pinned.",
         (size_t)root->threshold, root->key_count);
    manifest_write(out, detail);
    coordinator_write(out, detail, is_closed);
    if (is_proved) {
        proved_write(out, detail, is_closed);
    } else {
        unproved_write(out, detail);
    }
    html(out, "\n</ol>");
    reason_write(out, &detail->manifest);
    reason_write(out, &detail->proof);
}
