#include "cli/host/host_uki.h"

#include "cli/host/drive_format.h"

#include "lib/client/base/files.h"
#include "lib/predict/pe_image.h"

#include <string.h>

void host_uki_free(struct host_uki *uki)
{
    bytes_free(&uki->content);
}

static struct view section_of(const struct pe_image *image, const char *name)
{
    for (size_t i = 0; i < image->section_count; i++) {
        if (strcmp(image->sections[i].name, name) == 0) {
            return image->sections[i].content;
        }
    }
    return (struct view){0};
}

enum exit_code host_uki_load(const struct cli *cli, const char *path, struct host_uki *ret_uki)
{
    struct refusal refusal = {0};
    struct pe_image image;

    CLI_TRY(file_load(&cli->client, path, SLOT_PROGRAM_SIZE_MAX, &ret_uki->content));
    if (pe_image_parse(bytes_view(&ret_uki->content), &image, &refusal) != STATUS_OK ||
        image_identity_parse(section_of(&image, ".osrel"), section_of(&image, ".cmdline"),
                             &ret_uki->identity) != STATUS_OK) {
        return report(cli, EXIT_FAILED,
                      "give the node.efi or member.efi that appliance/build has written",
                      "%s is not the image of a closed host", path);
    }
    if (image.certificates.size == 0) {
        client_warn(&cli->client, "image-unsigned",
                    "%s is not signed, so it does not start under Secure Boot", path);
    }
    ret_uki->path = path;
    ret_uki->digest = pe_image_digest(&image);
    return EXIT_DONE;
}
