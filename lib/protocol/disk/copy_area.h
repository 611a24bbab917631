/* Where on its storage a copy of a disk lies. */
#ifndef TCCP_PROTOCOL_COPY_AREA_H
#define TCCP_PROTOCOL_COPY_AREA_H

/* These numbers are sent. */
enum copy_area { COPY_AREA_LIVE, COPY_AREA_DELETED, COPY_AREA_SET_ASIDE };

#endif
