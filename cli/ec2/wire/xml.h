/*
 * Writes the XML of EC2's responses. Pure.
 *
 * Invariant: a value stays text, whatever bytes it has. Element names are the caller's constants.
 */
#ifndef TCCP_CLI_EC2_XML_H
#define TCCP_CLI_EC2_XML_H

#include "cli/ec2/wire/error.h"

#include "lib/base/bytes.h"

/* Whether it is UTF-8, and has only characters that XML can carry. */
bool ec2_xml_can_hold(struct view text);

void ec2_xml_open(struct writer *xml, const char *name);
void ec2_xml_close(struct writer *xml, const char *name);
/* A character that XML cannot carry becomes U+FFFD. A NULL value writes no element. */
void ec2_xml_text(struct writer *xml, const char *name, const char *value);
void ec2_xml_number(struct writer *xml, const char *name, int64_t value);
void ec2_xml_flag(struct writer *xml, const char *name, bool value);
void ec2_xml_time(struct writer *xml, const char *name, uint64_t time_s);
void ec2_xml_base64(struct writer *xml, const char *name, struct view value);

/* Replaces what was written with the whole response for an error. */
void ec2_xml_error(struct writer *xml, const struct ec2_error *error, const char *request_id);

#endif
