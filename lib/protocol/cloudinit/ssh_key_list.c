/* The parser of users' public keys, which only clients need. */
#include "lib/protocol/cloudinit/ssh_key.h"

#include "lib/base/text.h"
#include "lib/protocol/vm/boot_data.h"

#include <string.h>
#include <strings.h>

static bool is_blank(uint8_t byte)
{
    return byte == ' ' || byte == '\t' || byte == '\r';
}

static void skip_blanks(struct reader *reader)
{
    while (reader->left > 0 && is_blank(*reader->at)) {
        (void)reader_u8(reader);
    }
}

/* And the blanks around it. */
static struct view read_word(struct reader *reader)
{
    struct view word;

    skip_blanks(reader);
    for (word = (struct view){reader->at, 0}; reader->left > 0 && !is_blank(*reader->at);) {
        (void)reader_u8(reader);
        word.size++;
    }
    skip_blanks(reader);
    return word;
}

static bool is_printable(struct view text)
{
    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < ' ' || text.data[i] > '~') {
            return false;
        }
    }
    return text.size > 0;
}

/* RFC 4253, section 6.6: strings, of which the first repeats the type. One that was cut off where
 * it was pasted does not end with a string. Certificates have numbers too, and are no keys. */
static bool is_key(struct view type, struct view base64)
{
    OWN(bytes) struct bytes blob = {0};
    struct reader reader;

    if (!is_printable(type) || base64_decode(base64, BOOT_SSH_KEYS_SIZE_MAX, &blob) != STATUS_OK) {
        return false;
    }
    reader = reader_of(bytes_view(&blob));
    reader_require(&reader, view_equal(reader_sized32(&reader, blob.size), type));
    do {
        reader_require(&reader, reader_sized32(&reader, blob.size).size > 0);
    } while (!reader.bad && reader.left > 0);
    return reader_done(&reader);
}

/* The options of an authorized_keys line end at the first blank outside double quotes (sshd(8)). */
static struct view read_options(struct reader *reader)
{
    struct view options;
    bool is_quoted = false;

    skip_blanks(reader);
    options = (struct view){reader->at, 0};
    while (reader->left > 0 && (is_quoted || !is_blank(*reader->at))) {
        const uint8_t byte = reader_u8(reader);

        if (byte == '\\' && reader->left > 0 && *reader->at == '"') {
            (void)reader_u8(reader);
        } else if (byte == '"') {
            is_quoted = !is_quoted;
        }
    }
    options.size = (size_t)(reader->at - options.data);
    return options;
}

/* sshd ignores a line with an option that it does not know, which would lock the owner out. So a
 * shell prompt or a file name that was pasted before a key must not pass for one. */
static bool options_are_known(struct view options)
{
    static const char *const names[] = {
        "agent-forwarding",
        "cert-authority",
        "command=",
        "environment=",
        "expiry-time=",
        "from=",
        "no-agent-forwarding",
        "no-port-forwarding",
        "no-pty",
        "no-touch-required",
        "no-user-rc",
        "no-x11-forwarding",
        "permitlisten=",
        "permitopen=",
        "port-forwarding",
        "principals=",
        "pty",
        "restrict",
        "tunnel=",
        "user-rc",
        "verify-required",
        "x11-forwarding",
    };
    bool is_quoted = false, is_known = true;

    for (size_t start = 0, at = 0; is_known && at <= options.size; at++) {
        const char *option = (const char *)options.data + start;

        if (at < options.size && (is_quoted || options.data[at] != ',')) {
            is_quoted ^= options.data[at] == '"' && (at == 0 || options.data[at - 1] != '\\');
            continue;
        }
        is_known = false;
        for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
            const size_t length = strlen(names[i]);

            is_known |=
                at - start >= length && strncasecmp(option, names[i], length) == 0 &&
                (names[i][length - 1] == '=' ? at - start >= length + 2 && option[length] == '"' &&
                                                   options.data[at - 1] == '"'
                                             : at - start == length);
        }
        start = at + 1;
    }
    return is_known;
}

/* `cat` joins the keys of two files on one line if the first lacks its last newline. */
static bool has_another_key(struct view comment)
{
    struct reader reader = reader_of(comment);

    while (reader.left > 0) {
        const struct view word = read_word(&reader);
        OWN(bytes) struct bytes blob = {0};
        struct reader strings;

        if (base64_decode(word, BOOT_SSH_KEYS_SIZE_MAX, &blob) == STATUS_OK) {
            strings = reader_of(bytes_view(&blob));
            if (is_key(reader_sized32(&strings, blob.size), word)) {
                return true;
            }
        }
    }
    return false;
}

/* Says what a line without a public key is. */
static const char *line_diagnose(struct view line)
{
    static const char identity[] = "is the public key of a TCCP identity, not an SSH key";
    static const char *const kinds[][2] = {
        {"-cert-v01@openssh.com", "is an SSH certificate, not a key: give the .pub file without "
                                  "-cert, or the CA's key after `cert-authority `"},
        {"BEGIN PUBLIC KEY",
         "begins a key in PEM: `ssh-keygen -i -m PKCS8 -f FILE` converts one for RSA or ECDSA"},
        {"BEGIN RSA PUBLIC KEY", "begins a key in PEM: `ssh-keygen -i -m PEM -f FILE` converts it"},
        {"BEGIN CERTIFICATE", "begins an X.509 certificate, not an SSH key"},
        {"BEGIN PGP ", "begins an OpenPGP key: `gpg --export-ssh-key` prints one for SSH"},
        {"MCowBQYDK2Vw", identity},
        {"MFkwEwYHKoZI", identity},
        {"SHA256:",
         "is the fingerprint of a key: give its .pub file, or the output of `ssh-add -L`"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        if (view_contains(line, kinds[i][0])) {
            return kinds[i][1];
        }
    }
    return "is no whole public key like `ssh-ed25519 AAAA... comment`";
}

/* Says what is wrong with the line; NULL if it is a key, empty, or a comment. */
static const char *line_add(struct view line, struct writer *lines)
{
    struct reader reader = reader_of(line);
    struct view options = {0}, type = read_word(&reader), base64 = read_word(&reader), comment;

    if (type.size == 0 || type.data[0] == '#') {
        return NULL;
    }
    if (!is_key(type, base64)) {
        reader = reader_of(line);
        options = read_options(&reader);
        type = read_word(&reader);
        base64 = read_word(&reader);
        if (!is_key(type, base64)) {
            return line_diagnose(line);
        }
        if (!is_printable(options) || !options_are_known(options)) {
            return "has something before its key that is not a list of authorized_keys options in "
                   "ASCII";
        }
    }
    comment = reader_rest(&reader);
    if (has_another_key(comment)) {
        return "has two keys: put each on a line of its own";
    }
    while (comment.size > 0 && is_blank(comment.data[comment.size - 1])) {
        comment.size--;
    }
    if (options.size > 0) {
        writer_view(lines, options);
        writer_u8(lines, ' ');
    }
    writer_view(lines, type);
    writer_u8(lines, ' ');
    writer_view(lines, base64);
    if (is_printable(comment)) {
        writer_u8(lines, ' ');
        writer_view(lines, comment);
    }
    writer_u8(lines, '\n');
    return NULL;
}

enum status ssh_keys_parse(struct view text, struct writer *lines, struct refusal *ret_refusal)
{
    const size_t before = lines->size;
    struct reader reader = reader_of(text);

    if (view_contains(text, "PRIVATE KEY-----") || view_begins_with(text, "PuTTY-User-Key-File")) {
        return refuse(ret_refusal, REFUSAL_MALFORMED,
                      "it is a private key; name its public half, which ends in .pub");
    }
    if (view_contains(text, "BEGIN SSH2 PUBLIC KEY")) {
        return refuse(ret_refusal, REFUSAL_MALFORMED,
                      "it is in the form of PuTTY; `ssh-keygen -i -f FILE` prints that of OpenSSH");
    }
    for (unsigned number = 1; reader.left > 0; number++) {
        const uint8_t *end = memchr(reader.at, '\n', reader.left);
        const struct view line =
            reader_view(&reader, end ? (size_t)(end - reader.at) : reader.left);
        const char *fault = line_add(line, lines);

        (void)reader_view(&reader, end ? 1 : 0);
        if (fault) {
            return refuse(ret_refusal, REFUSAL_MALFORMED, "line %u %s", number, fault);
        }
    }
    if (lines->status != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "all keys together are more than %zu bytes",
                      lines->size_max);
    }
    return lines->size > before ? STATUS_OK
                                : refuse(ret_refusal, REFUSAL_MALFORMED, "it has no key");
}
