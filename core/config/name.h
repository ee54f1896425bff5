/* Turns what people type into the names of clusters, nodes, groups and failure domains (str_is_name). */
#ifndef BASE_NAME_H
#define BASE_NAME_H

#define NAME_BYTES 33

/* Lower-cases the ASCII letters of s in place. s may be NULL. */
void name_fold(char *s);

/* The same for a node, whose name may be typed as a host name: "DB1.example.com" becomes "db1". An address is left as it is. */
void name_fold_host(char *s);

/* A name for any non-empty text: "Bob's rack" gives "bob-s-rack". If characters are lost, because the text is long or not
 * ASCII, a hash keeps different texts apart. Returns ret. */
char *name_from_text(const char *text, char ret[NAME_BYTES]);

#endif
