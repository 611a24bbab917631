#include "cli/vm/vm_rekey.h"

#include "cli/common/output.h"
#include "cli/common/settings.h"
#include "cli/common/vm_command.h"
#include "cli/disk/disk_deletion.h"
#include "cli/vm/spec_reader.h"
#include "cli/vm/vm_proof.h"

#include "lib/client/backup/rekey.h"
#include "lib/client/disk/snapshot.h"
#include "lib/client/vm/owned_labels.h"

static enum exit_code rekey_prepare(const struct cli *cli, const char *word, struct rekey *rekey)
{
    const struct spec_text given = spec_text_of_options(cli);

    rekey->out = option_value(cli, "out");
    rekey->from = option_value(cli, "from");
    rekey->image = option_value(cli, "image");
    rekey->erases_now = option_is_set(cli, "erase-now");
    rekey->launch = (struct vm_launch_request){
        .allows_ordinary_hosts = option_is_set(cli, "allow-ordinary-hosts"),
        .context_needs_host_profile = setting_needs_host_profile(cli),
        .context_is_from_join = setting_has_join_defaults(cli),
        .proof_demand = profile_demand_of(given),
    };
    CLI_TRY(share_options_read(&given, &rekey->launch));
    CLI_TRY(grace_read(cli, true, &rekey->grace_ms));
    return rekey_open(rekey, word);
}

static void share_change_list(const struct client_context *telling, const struct rekey *rekey)
{
    const struct guest_setup *old = rekey->old.request.guest;
    const struct digest service = sha256(bytes_view(&old->share.service));

    if (!guest_setup_has_share(old)) {
        if (rekey_gives_share(rekey)) {
            client_note(telling, "  - it gets a key share, but WHAT ITS OLD DISKS AND BACKUPS HELD "
                                 "STAYS READABLE WITH THE SEED");
        }
    } else if (!rekey_gives_share(rekey)) {
        client_note(telling, "  - it loses its key share, so THE COORDINATOR CAN OPEN IT");
    } else if (!rekey->launch.spec.has_share) {
        client_note(telling,
                    "  - its new key share goes to the same service (%s); --share or --share-key "
                    "chooses another",
                    hex_short(digest_view(&service)).text);
    }
}

static void changes_list(const struct cli *cli, const struct rekey *rekey)
{
    const struct client_context telling = question_context(cli);
    const Tccp__VmStatus *vm = rekey->old.status;

    client_note(&telling,
                "%s is stopped while its disks are copied, and the copy boots once. It keeps its "
                "name, addresses, owners, labels, settings and backups. These change:\n"
                "  - its id and its SSH host key, so write `vm ssh-config` again\n"
                "  - its image and measurement, so update the roles in Vault that name them\n"
                "  - its user data, health subscriptions and console log are dropped\n"
                "  - its SSH keys stay, and detached disks keep their old keys",
                vm->name);
    share_change_list(&telling, rekey);
    if (vm->vtpm) {
        client_note(&telling, "  - its vTPM is new, so ALL THAT IS SEALED TO THE OLD ONE IS LOST");
    }
    for (size_t i = 0; i < listed_disk_count(vm); i++) {
        const struct listed_disk disk = listed_disk_at(vm, i);

        if (disk.status->n_snapshots > 0) {
            client_note(&telling, "  - these snapshots of %s are deleted: %s",
                        listed_disk_title(&disk).text, snapshot_names_of(disk.status).text);
        }
    }
    if (vm_is_anothers(rekey->session, vm)) {
        client_note(&telling, "  - you become its first owner: it counts against your quota, its "
                              "tokens name you, and the others need --owner with your key");
    }
}

/* The endpoint knows an instance by the id of its VM, and Terraform would replace it by a blank
 * one. */
static enum exit_code ec2_check(const struct cli *cli, const struct owned_vm *vm)
{
    struct vm_labels labels;

    CLI_TRY(owned_labels_read(&cli->client, vm, &labels));
    for (unsigned i = 0; i < labels.count; i++) {
        if (view_begins_with(view_string(labels.items[i].key), EC2_LABEL_PREFIX)) {
            return report(cli, EXIT_FAILED, "replace the instance there, or use `tccpctl vm copy`",
                          "%s belongs to an EC2 endpoint, which would list it as terminated",
                          vm->name);
        }
    }
    return EXIT_DONE;
}

static enum exit_code rekey_confirm(const struct cli *cli, struct rekey *rekey)
{
    if (rekey->old.status->rekey_phase == REKEY_OLD_REPLACED) {
        return confirm(cli, "Finish the rekey of %s, and delete the old VM", rekey->old.name);
    }
    CLI_TRY(ec2_check(cli, &rekey->old));
    CLI_TRY(rekey_foresee(rekey));
    changes_list(cli, rekey);
    return confirm(cli, "Rekey %s now", rekey->old.name);
}

/* A person may have taken long to answer, and --owner has served its purpose. */
static enum exit_code in_new_session(const struct cli *cli, struct rekey *rekey,
                                     enum exit_code (*work)(struct rekey *rekey))
{
    struct cli by_ids = *cli;
    OWN(client_session) struct client_session *session = NULL;
    enum exit_code exit_code;

    by_ids.client.owner = NULL;
    CLI_TRY(cli_session_open(&by_ids, false, &session));
    rekey->session = session;
    exit_code = work(rekey);
    rekey->session = NULL;
    return exit_code;
}

/* A rekey that is continued without it would make another kind of successor. */
static struct phrase share_option_show(const struct cli *cli)
{
    if (option_is_set(cli, "share-key")) {
        return phrase_of(" --share-key %s", option_value(cli, "share-key"));
    }
    return phrase_of("%s%s", option_is_set(cli, "share") ? " --share" : "",
                     option_is_set(cli, "no-share") ? " --no-share" : "");
}

static enum exit_code rekey_perform(const struct cli *cli, struct rekey *rekey)
{
    const struct hex_short id = hex_short(digest_view(&rekey->old.id));
    const struct phrase hint =
        phrase_of("if `tccpctl vm get %s` shows an unfinished rekey, `tccpctl vm rekey %s%s` "
                  "continues it, and --cancel goes back to the old VM",
                  id.text, id.text, share_option_show(cli).text);
    enum exit_code exit_code;

    cli_set_interrupt_hint(hint.text);
    exit_code = in_new_session(cli, rekey, rekey_run);
    cli_set_interrupt_hint(NULL);
    if (exit_code != EXIT_DONE) {
        client_alert(&cli->client, "rekey-unfinished", "%s", hint.text);
        return exit_code;
    }
    note(cli,
         "%s has new keys; to drop a former administrator's SSH key, see --ssh-key in "
         "`tccpctl vm policy set --help`",
         rekey->successor.name);
    if (*rekey->old.settings.policy.private_network &&
        guest_setup_has_share(rekey->old.request.guest)) {
        client_alert(
            &cli->client, "network-key-kept",
            "a former administrator still knows the key of the private network %s: rekey "
            "all its members, and then move them to an unused network with `tccpctl vm policy set "
            "VM --private NAME`",
            rekey->old.settings.policy.private_network);
    }
    return EXIT_DONE;
}

enum exit_code vm_rekey_offer(const struct cli *cli, struct client_session *session,
                              const char *name, const char *id)
{
    OWN(rekey) struct rekey rekey = {.session = session};
    struct client_failure refusal;
    struct cli asking = *cli;

    if (session) {
        session_begin_anew(session);
    }
    /* To decline is no failure. */
    asking.client.failure = &refusal;
    if (session && can_ask(cli) && rekey_prepare(cli, id, &rekey) == EXIT_DONE &&
        rekey_confirm(&asking, &rekey) == EXIT_DONE) {
        return rekey_perform(cli, &rekey);
    }
    client_alert(&cli->client, "rekey-advised", "to give %s new keys, run `tccpctl vm rekey %.16s`",
                 name, id);
    return EXIT_DONE;
}

static enum exit_code cancel_run(const struct cli *cli, struct rekey *rekey)
{
    const Tccp__VmStatus *vm = rekey->old.status;

    if (vm->rekey_phase == REKEY_NONE) {
        return report(cli, EXIT_FAILED, "", "%s has no unfinished rekey", vm->name);
    }
    if (vm->rekey_phase == REKEY_OLD_REPLACED) {
        CLI_TRY(confirm(cli,
                        "Go back to the old %s? All writes to the new VM, and all changes of "
                        "its owners and settings, are lost. Continue",
                        vm->name));
    }
    CLI_TRY(in_new_session(cli, rekey, rekey_cancel));
    note(cli, "%s is the old VM again, with its old keys", vm->name);
    return EXIT_DONE;
}

static enum exit_code vm_rekey(struct cli *cli)
{
    static const struct column columns[] = {
        {"NAME", "name", 0}, {"VM", "vm", 0}, {"OLD VM", "old_vm", 0}, {NULL, NULL, 0}};
    OWN(client_session) struct client_session *session = NULL;
    OWN(value) struct value *object = value_object();
    OWN(rekey) struct rekey rekey = {0};

    CLI_TRY(cli_session_open(cli, false, &session));
    rekey.session = session;
    CLI_TRY(rekey_prepare(cli, argument_at(cli, 0), &rekey));
    if (option_is_set(cli, "cancel")) {
        return cancel_run(cli, &rekey);
    }
    CLI_TRY(rekey_confirm(cli, &rekey));
    CLI_TRY(rekey_perform(cli, &rekey));
    value_set_string(object, "name", rekey.successor.name);
    value_set_hex(object, "vm", digest_view(&rekey.successor.id));
    value_set_hex(object, "old_vm", digest_view(&rekey.old.id));
    return output_object(cli, object, columns);
}

OPTIONS(rekey_options) = {
    {"cancel", 0, NULL, "delete the new VM of an unfinished rekey, and go back to the old one"},
    {"grace", 0, "DURATION", "how long the guest has to shut down, up to 1h (default: 1m)"},
    {"out", 0, "DIR",
     "write the new image below DIR, which nodes must be able to read if there is no image store "
     "(default: the state directory, or else beside the old image)"},
    {"from", 0, "DIR", "as for `vm export`: where the nodes' export directory is mounted"},
    {"image", 0, "DIR", "as for `vm export`: the directory with the VM's image"},
    {"allow-ordinary-hosts", 0, NULL, "do not add the host profile to a VM that lacks it"},
    {"share", 0, NULL,
     "give the new VM a key share for this machine's service (default: keep the old VM's service, "
     "if it has one); what the old disks and backups held stays readable with the seed"},
    {"share-key", 0, "FILE", "like --share, for the service with this public key"},
    {"no-share", 0, NULL, "give the new VM no key share, even if the old one has one"},
    ERASE_NOW_OPTION,
    OPTIONS_END,
};

const struct cli_command vm_rekey_commands[] = {
    {"vm", "rekey", "NAME|ID", 1, 1, "replace a VM by a copy with new keys",
     "A former administrator still knows the keys of a VM and its disks. This command lists what "
     "changes, and asks. It then stops the VM, copies its disks under new keys, and gives the copy "
     "the VM's name, addresses, owners, labels and backups. The old VM and its data disks are "
     "deleted once the copy has run. A VM that was stopped ends up stopped.\n"
     "If the command is interrupted, any administrator can run it again, or go back with --cancel. "
     "Until then, the old VM does not start.\n"
     "Example:\n"
     "  tccpctl vm rekey web",
     rekey_options, vm_rekey},
    {0},
};
