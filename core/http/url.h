#ifndef HTTP_URL_H
#define HTTP_URL_H

/* "https://host:8443": the URL without the parts that may be secret, which are its user, password, path and query.
 * Returned: free. nullptr if it is not a URL. */
[[nodiscard]] char *url_origin(const char *url);

/* "/a/b", without the query. Returned: free. nullptr if it is not a URL. */
[[nodiscard]] char *url_path(const char *url);

#endif
