#include "core/control/model/vip_report.h"

#include <stdio.h>
#include <string.h>

const struct vip_report *vip_report_find(const struct vip_reports *reports, const char *address)
{
	for (size_t i = 0; reports != NULL && i < reports->count; i++)
		if (strcmp(reports->list[i].address, address) == 0)
			return &reports->list[i];
	return NULL;
}

char *vip_report_describe(const struct vip_reports *reports, const struct vip_report *report, enum vip_fault fault, char *buf,
                          size_t size)
{
	static const char *const texts[] = {
	        [VIP_FAULT_NONE] = "no fault",
	        [VIP_FAULT_NO_CARRIER] = "has no carrier",
	        [VIP_FAULT_LINK_DOWN] = "is down",
	        [VIP_FAULT_NO_INTERFACE] = "does not exist",
	        [VIP_FAULT_NOT_CONFIGURED] = "mha-vipd could not configure it",
	        [VIP_FAULT_NOT_ALLOWED] = "the address is not listed in vip.allow",
	        [VIP_FAULT_VIPD_DOWN] = "mha-vipd is not running",
	        [VIP_FAULT_VIPD_OFF] = "VIP support is off (it needs vips in node.yaml, CAP_NET_ADMIN and CAP_NET_RAW)",
	};

	if (report != NULL && fault == VIP_FAULT_NO_INTERFACE && report->interface[0] == '\0')
		snprintf(buf, size, "no interface is in its subnet");
	else if (report != NULL && fault != VIP_FAULT_NONE && fault <= VIP_FAULT_NO_INTERFACE)
		snprintf(buf, size, "interface %s %s", report->interface, texts[fault]);
	else if ((fault == VIP_FAULT_NOT_CONFIGURED || fault == VIP_FAULT_VIPD_DOWN) && reports->error[0] != '\0')
		snprintf(buf, size, "%s: %s", texts[fault], reports->error);
	else
		snprintf(buf, size, "%s", texts[fault]);
	return buf;
}
