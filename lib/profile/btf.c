#include "lib/profile/btf.h"

enum {
    BTF_MAGIC = 0xeb9f,
    BTF_VERSION = 1,
    POINTER_SIZE = 8,
    TYPE_COUNT_MAX = 1 << 20,
    /* Types refer to each other in any way that a file likes. */
    ALIAS_DEPTH_MAX = 32,
    NESTING_DEPTH_MAX = 16,

    NAME_BYTES_PER_STEP = 16,
};

/* name, bytes behind the type, and bytes for each of its items */
#define BTF_KIND_LIST(X)                                                                           \
    X(VOID, 0, 0)                                                                                  \
    X(INTEGER, 4, 0)                                                                               \
    X(POINTER, 0, 0)                                                                               \
    X(ARRAY, 12, 0)                                                                                \
    X(STRUCT, 0, 12)                                                                               \
    X(UNION, 0, 12)                                                                                \
    X(ENUM, 0, 8)                                                                                  \
    X(FORWARD, 0, 0)                                                                               \
    X(TYPEDEF, 0, 0)                                                                               \
    X(VOLATILE, 0, 0)                                                                              \
    X(CONST, 0, 0)                                                                                 \
    X(RESTRICT, 0, 0)                                                                              \
    X(FUNCTION, 0, 0)                                                                              \
    X(PROTOTYPE, 0, 8)                                                                             \
    X(VARIABLE, 4, 0)                                                                              \
    X(SECTION, 0, 12)                                                                              \
    X(FLOAT, 0, 0)                                                                                 \
    X(DECLARATION_TAG, 4, 0)                                                                       \
    X(TYPE_TAG, 0, 0)                                                                              \
    X(ENUM64, 0, 12)

enum {
#define X(name, once, each) KIND_##name,
    BTF_KIND_LIST(X)
#undef X
        KIND_COUNT
};

static const struct {
    uint8_t once, each;
} kind_sizes[KIND_COUNT] = {
#define X(name, once, each) {once, each},
    BTF_KIND_LIST(X)
#undef X
};

struct btf_type {
    uint32_t name, size_or_type;
    unsigned kind;
    bool has_bit_fields;
    struct view items;
};

struct btf {
    struct writer types; /* struct btf_type, by number */
    struct view names;
    size_t step_count, step_count_max; /* one for each byte; kernels take a fraction */
    struct writer *members, *enumerators;
};

static void btf_free(struct btf *btf)
{
    writer_free(&btf->types);
}
DEFINE_OWN_VALUE(btf, btf_free)

/* Number 0, which is void, where there is none. */
static const struct btf_type *type_of(struct btf *btf, uint32_t number)
{
    const struct btf_type *types = (const void *)btf->types.data;

    btf->step_count++;
    return &types[number < btf->types.size / sizeof *types ? number : 0];
}

static uint64_t key_extend(struct btf *btf, uint64_t key, uint32_t name)
{
    const struct view text = name_at(btf->names, name);

    btf->step_count += 1 + text.size / NAME_BYTES_PER_STEP;
    return name_key(key, text);
}

static bool is_compound(const struct btf_type *type)
{
    return type->kind == KIND_STRUCT || type->kind == KIND_UNION;
}

static const struct btf_type *unaliased(struct btf *btf, uint32_t number, bool through_typedefs)
{
    for (unsigned depth = 0; depth < ALIAS_DEPTH_MAX; depth++) {
        const struct btf_type *type = type_of(btf, number);

        if (type->kind != KIND_VOLATILE && type->kind != KIND_CONST &&
            type->kind != KIND_RESTRICT && type->kind != KIND_TYPE_TAG &&
            (type->kind != KIND_TYPEDEF || !through_typedefs)) {
            return type;
        }
        number = type->size_or_type;
    }
    return type_of(btf, 0);
}

static uint32_t size_of(struct btf *btf, uint32_t number)
{
    uint32_t count = 1;

    for (unsigned depth = 0; depth < NESTING_DEPTH_MAX; depth++) {
        const struct btf_type *type = unaliased(btf, number, true);
        struct reader array = reader_of(type->items);

        if (type->kind != KIND_ARRAY) {
            return count * (type->kind == KIND_POINTER ? POINTER_SIZE : type->size_or_type);
        }
        number = reader_u32_le(&array);
        (void)reader_u32_le(&array); /* the index's type */
        count *= reader_u32_le(&array);
    }
    return 0;
}

static void member_write(struct btf *btf, uint64_t key, uint32_t offset, uint32_t size)
{
    record_write(btf->members, MEMBER_RECORD_SIZE, key, fields_pair(offset, size));
}

/* A compound type that is being listed, within another or by itself. */
struct nest {
    struct reader items;
    uint64_t key; /* of "type." or "type.outer." */
    uint32_t offset;
    bool has_bit_fields;
};

static struct nest nest_of(const struct btf_type *type, uint64_t key, uint32_t offset)
{
    return (struct nest){reader_of(type->items), key, offset, type->has_bit_fields};
}

/* Writes the next member. True where its own members belong to the type, too. */
static bool member_list(struct btf *btf, struct nest *nest, struct nest *ret_inner)
{
    const uint32_t name = reader_u32_le(&nest->items), number = reader_u32_le(&nest->items);
    const uint32_t place = reader_u32_le(&nest->items);
    const uint32_t bit = nest->has_bit_fields ? place & 0xffffff : place;
    const uint32_t bit_count = nest->has_bit_fields ? place >> 24 : 0;
    const uint32_t offset = nest->offset + bit / 8;
    const struct btf_type *type = unaliased(btf, number, name == 0);
    uint64_t key = nest->key;

    if (name != 0) {
        key = key_extend(btf, key, name);
        member_write(btf, key, offset,
                     bit_count ? (bit % 8 + bit_count + 7) / 8 : size_of(btf, number));
        key = name_key(key, view_string("."));
    }
    *ret_inner = nest_of(type, key, offset);
    return is_compound(type) && (name == 0 || type->name == 0);
}

static void compound_list(struct btf *btf, uint32_t name, const struct btf_type *type)
{
    const uint64_t key = key_extend(btf, NAME_KEY_EMPTY, name);
    struct nest nests[NESTING_DEPTH_MAX], inner;
    size_t depth = 1;

    member_write(btf, key, 0, type->size_or_type);
    nests[0] = nest_of(type, name_key(key, view_string(".")), 0);
    while (depth > 0 && btf->step_count < btf->step_count_max) {
        if (nests[depth - 1].items.left == 0) {
            depth--;
        } else if (member_list(btf, &nests[depth - 1], &inner) && depth < ARRAY_SIZE(nests)) {
            nests[depth++] = inner;
        }
    }
}

static void enumerators_list(struct btf *btf, const struct btf_type *type)
{
    for (size_t at = 0; at < type->items.size && btf->step_count < btf->step_count_max;
         at += kind_sizes[type->kind].each) {
        struct reader item = reader_from(type->items, at);
        const uint64_t key = key_extend(btf, NAME_KEY_EMPTY, reader_u32_le(&item));

        record_write(btf->enumerators, ENUMERATOR_RECORD_SIZE, key,
                     fields_pair(reader_u32_le(&item), 0));
    }
}

static void type_list(struct btf *btf, const struct btf_type *type)
{
    if (type->kind == KIND_ENUM || type->kind == KIND_ENUM64) {
        enumerators_list(btf, type);
    } else if (is_compound(type) && type->name != 0) {
        compound_list(btf, type->name, type);
    } else if (type->kind == KIND_TYPEDEF) {
        const struct btf_type *named = unaliased(btf, type->size_or_type, false);

        if (is_compound(named) && named->name == 0) {
            compound_list(btf, type->name, named);
        }
    }
}

static enum status types_read(struct view section, struct btf *btf)
{
    struct reader reader = reader_of(section);
    struct btf_type type = {.kind = KIND_VOID};

    writer_view(&btf->types, (struct view){(const uint8_t *)&type, sizeof type});
    while (reader.left > 0 && btf->types.status == STATUS_OK) {
        uint32_t about;

        type.name = reader_u32_le(&reader);
        about = reader_u32_le(&reader);
        type.size_or_type = reader_u32_le(&reader);
        type.kind = about >> 24 & 0x7f;
        type.has_bit_fields = about >> 31;
        if (reader.bad || type.kind >= KIND_COUNT) {
            return STATUS_MALFORMED;
        }
        type.items =
            reader_view(&reader, kind_sizes[type.kind].once +
                                     (size_t)kind_sizes[type.kind].each * (about & 0xffffff));
        writer_view(&btf->types, (struct view){(const uint8_t *)&type, sizeof type});
    }
    return reader.bad ? STATUS_MALFORMED : btf->types.status;
}

/* The header names it by its offset behind the header, and its size. */
static struct view area_read(struct reader *header, struct view section, uint64_t header_size)
{
    struct reader area = reader_from(section, header_size + reader_u32_le(header));
    const struct view content = reader_view(&area, reader_u32_le(header));

    reader_require(header, !area.bad);
    return content;
}

enum status btf_parse(struct view section, struct writer *members, struct writer *enumerators)
{
    OWN(btf)
    struct btf btf = {writer_new(TYPE_COUNT_MAX * sizeof(struct btf_type)),
                      .step_count_max = section.size, .members = members,
                      .enumerators = enumerators};
    struct reader header = reader_of(section);
    struct view types;
    uint32_t header_size;

    reader_require(&header, reader_u16_le(&header) == BTF_MAGIC);
    reader_require(&header, reader_u8(&header) == BTF_VERSION);
    (void)reader_u8(&header); /* flags */
    header_size = reader_u32_le(&header);
    types = area_read(&header, section, header_size);
    btf.names = area_read(&header, section, header_size);
    TRY(header.bad ? STATUS_MALFORMED : types_read(types, &btf));
    for (uint32_t i = 0; i < btf.types.size / sizeof(struct btf_type); i++) {
        type_list(&btf, type_of(&btf, i));
        if (btf.step_count >= btf.step_count_max) {
            return STATUS_TOO_LARGE;
        }
    }
    TRY(members->status);
    return enumerators->status;
}
