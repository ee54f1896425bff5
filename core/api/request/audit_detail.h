/* What the audit log keeps of a request's body. */
#ifndef API_AUDIT_DETAIL_H
#define API_AUDIT_DETAIL_H

/* A JSON object with what was asked, without secrets. Returned: free. */
char *audit_detail(const char *body);

#endif
