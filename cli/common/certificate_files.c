#include "cli/common/certificate_files.h"

#include "lib/base/text.h"
#include "lib/client/base/files.h"

enum exit_code certificate_files_load(const struct cli *cli, const char *option, size_t count_max,
                                      struct certificate_list *list)
{
    const char *path;

    for (size_t i = 0; (path = option_value_at(cli, option, i)); i++) {
        OWN(bytes) struct bytes content = {0};
        enum status status;

        CLI_TRY(file_load(&cli->client, path, CERTIFICATE_LIST_INPUT_SIZE_MAX, &content));
        status = certificate_list_parse(list, bytes_view(&content));
        if (status != STATUS_OK) {
            return report(cli, EXIT_FAILED, "fetch it again from the TPM's manufacturer", "%s %s",
                          path, certificate_list_error(status));
        }
    }
    return list->count <= count_max ? EXIT_DONE
                                    : report_usage(cli, "--%s: %zu certificates, at most %zu",
                                                   option, list->count, count_max);
}

void certificate_write_pem(struct view der, struct writer *pem)
{
    enum { PEM_LINE_BYTES = 48 };
    struct reader reader = reader_of(der);
    char line[BASE64_SIZE(PEM_LINE_BYTES)];

    writer_format(pem, "-----BEGIN CERTIFICATE-----\n");
    while (reader.left > 0) {
        base64_encode(
            reader_view(&reader, reader.left < PEM_LINE_BYTES ? reader.left : PEM_LINE_BYTES),
            line);
        writer_format(pem, "%s\n", line);
    }
    writer_format(pem, "-----END CERTIFICATE-----\n");
}
