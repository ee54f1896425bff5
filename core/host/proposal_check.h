/* Checks whether this node could carry out a proposed change of groups and VIPs, and tells the leader (core/jobs/proposals.h).
 *
 *   request: {"t": "propose", "id": N, "adopt": {"name": NAME, "node": NODE}, "group": GROUP, "owner": OWNER, "vips": [ADDRESS,
 * ...]} answer:  {"t": "proposal-checked", "id": N, "refusal": TEXT, "runs": BOOL, "other_port": PORT}
 *
 * GROUP is an entry of the catalog, and is present only if the group is to be created. "runs" says that it would run here.
 * "adopt" names the first primary of a new group. If node.yaml lists the instance there, its mha-dbd checks the existing
 * database first. A request without "vips" asks for nothing else. */
#ifndef HOST_PROPOSAL_CHECK_H
#define HOST_PROPOSAL_CHECK_H

#include <jansson.h>

void proposal_check_frame(int node, const char *type, const json_t *frame);

#endif
