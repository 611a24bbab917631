/* `vm profile add`: a kernel that a guest has got after its image was sealed. */
#include "cli/common/connect.h"
#include "cli/common/output.h"
#include "cli/image/image.h"

#include "lib/client/health/vm_profile.h"
#include "lib/client/image/image_profile.h"

static const struct column columns[] = {
    {"NAME", "name", 0},
    {"PROFILED", "profiled_kernels", 0},
    {"NOT COVERED", "profile_gaps", 0},
    {"FILE", "file", 0},
    {"PROFILE", "kernel_profile", COLUMN_WIDE},
    {NULL, NULL, 0},
};

static enum exit_code add_command(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(bytes) struct bytes added = {0};
    OWN(vm_profile) struct vm_profile profile = {0};
    OWN(value) struct value *object = value_object();

    CLI_TRY(image_profile_of_kernel(&cli->client, argument_at(cli, 1), &added));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(vm_profile_add(session, argument_at(cli, 0), bytes_view(&added),
                           option_value(cli, "image"), &profile));
    value_set_string(object, "name", profile.name);
    value_set_string(object, "file", profile.path);
    value_set_hex(object, "kernel_profile", digest_view(&profile.digest));
    image_profile_describe(bytes_view(&profile.file), object);
    return output_object(cli, object, columns);
}

OPTIONS(vm_profile_add_options) = {
    {"image", 0, "DIR",
     "the directory with the VM's image (default: the location given at launch)"},
    OPTIONS_END,
};

const struct cli_command vm_profile_commands[] = {
    {"vm", "profile add", "NAME|ID KERNEL", 2, 2, "add a kernel to a VM's kernel profile",
     "Nodes need a profile of the guest's kernel to check runtime-integrity, so add each new "
     "kernel that the guest is going to boot. The command builds a profile from the file "
     "KERNEL, and stores it beside the VM's image together with the VM's existing profiles.\n"
     "Get the file from your distribution, not from the guest. Only the VM's owners can add a "
     "profile.\n"
     "Example:\n"
     "  tccpctl vm profile add web new/boot/vmlinuz-6.1.0-51-cloud-amd64",
     vm_profile_add_options, add_command},
    {0},
};
