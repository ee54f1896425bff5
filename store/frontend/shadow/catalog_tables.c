/* The relations of PostgreSQL 15's catalogue that clients ask for: their numbers, names and columns. */
#include "store/frontend/shadow/catalog_internal.h"

/* Columns are name:type; int, bool, real, char (one letter, "" unless told), text, time and int2s (an array of
 * numbers; NULL unless told). */
const struct catalog_table catalog_tables[] = {
        /* clang-format off */
        {2600, 'r', NAMESPACE_PG, "pg_aggregate",
         "aggfnoid:text aggkind:char aggnumdirectargs:int aggtransfn:text aggfinalfn:text aggcombinefn:text "
         "aggserialfn:text aggdeserialfn:text aggmtransfn:text aggminvtransfn:text aggmfinalfn:text aggfinalextra:bool "
         "aggmfinalextra:bool aggfinalmodify:char aggmfinalmodify:char aggsortop:int aggtranstype:int "
         "aggtransspace:int aggmtranstype:int aggmtransspace:int agginitval:text aggminitval:text"},
        {2601, 'r', NAMESPACE_PG, "pg_am",
         "oid:int amname:text amhandler:text amtype:char"},
        {2602, 'r', NAMESPACE_PG, "pg_amop",
         "oid:int amopfamily:int amoplefttype:int amoprighttype:int amopstrategy:int amoppurpose:char amopopr:int "
         "amopmethod:int amopsortfamily:int"},
        {2603, 'r', NAMESPACE_PG, "pg_amproc",
         "oid:int amprocfamily:int amproclefttype:int amprocrighttype:int amprocnum:int amproc:text"},
        {2604, 'r', NAMESPACE_PG, "pg_attrdef",
         "oid:int adrelid:int adnum:int adbin:text"},
        {1249, 'r', NAMESPACE_PG, "pg_attribute",
         "attrelid:int attname:text atttypid:int attstattarget:int attlen:int attnum:int attndims:int attcacheoff:int "
         "atttypmod:int attbyval:bool attalign:char attstorage:char attcompression:char attnotnull:bool atthasdef:bool "
         "atthasmissing:bool attidentity:char attgenerated:char attisdropped:bool attislocal:bool attinhcount:int "
         "attcollation:int attacl:text attoptions:text attfdwoptions:text attmissingval:text"},
        {1261, 'r', NAMESPACE_PG, "pg_auth_members",
         "roleid:int member:int grantor:int admin_option:bool"},
        {1260, 'r', NAMESPACE_PG, "pg_authid",
         "oid:int rolname:text rolsuper:bool rolinherit:bool rolcreaterole:bool rolcreatedb:bool rolcanlogin:bool "
         "rolreplication:bool rolbypassrls:bool rolconnlimit:int rolpassword:text rolvaliduntil:time"},
        {2605, 'r', NAMESPACE_PG, "pg_cast",
         "oid:int castsource:int casttarget:int castfunc:int castcontext:char castmethod:char"},
        {1259, 'r', NAMESPACE_PG, "pg_class",
         "oid:int relname:text relnamespace:int reltype:int reloftype:int relowner:int relam:int relfilenode:int "
         "reltablespace:int relpages:int reltuples:real relallvisible:int reltoastrelid:int relhasindex:bool "
         "relisshared:bool relpersistence:char relkind:char relnatts:int relchecks:int relhasrules:bool "
         "relhastriggers:bool relhassubclass:bool relrowsecurity:bool relforcerowsecurity:bool relispopulated:bool "
         "relreplident:char relispartition:bool relrewrite:int relfrozenxid:int relminmxid:int relacl:text "
         "reloptions:text relpartbound:text"},
        {3456, 'r', NAMESPACE_PG, "pg_collation",
         "oid:int collname:text collnamespace:int collowner:int collprovider:char collisdeterministic:bool "
         "collencoding:int collcollate:text collctype:text colliculocale:text collversion:text"},
        {2606, 'r', NAMESPACE_PG, "pg_constraint",
         "oid:int conname:text connamespace:int contype:char condeferrable:bool condeferred:bool convalidated:bool "
         "conrelid:int contypid:int conindid:int conparentid:int confrelid:int confupdtype:char confdeltype:char "
         "confmatchtype:char conislocal:bool coninhcount:int connoinherit:bool conkey:int2s confkey:int2s "
         "conpfeqop:text conppeqop:text conffeqop:text confdelsetcols:text conexclop:text conbin:text"},
        {2607, 'r', NAMESPACE_PG, "pg_conversion",
         "oid:int conname:text connamespace:int conowner:int conforencoding:int contoencoding:int conproc:text "
         "condefault:bool"},
        {1262, 'r', NAMESPACE_PG, "pg_database",
         "oid:int datname:text datdba:int encoding:int datlocprovider:char datistemplate:bool datallowconn:bool "
         "datconnlimit:int datfrozenxid:int datminmxid:int dattablespace:int datcollate:text datctype:text "
         "daticulocale:text datcollversion:text datacl:text"},
        {2964, 'r', NAMESPACE_PG, "pg_db_role_setting",
         "setdatabase:int setrole:int setconfig:text"},
        {826, 'r', NAMESPACE_PG, "pg_default_acl",
         "oid:int defaclrole:int defaclnamespace:int defaclobjtype:char defaclacl:text"},
        {2608, 'r', NAMESPACE_PG, "pg_depend",
         "classid:int objid:int objsubid:int refclassid:int refobjid:int refobjsubid:int deptype:char"},
        {2609, 'r', NAMESPACE_PG, "pg_description",
         "objoid:int classoid:int objsubid:int description:text"},
        {3501, 'r', NAMESPACE_PG, "pg_enum",
         "oid:int enumtypid:int enumsortorder:real enumlabel:text"},
        {3466, 'r', NAMESPACE_PG, "pg_event_trigger",
         "oid:int evtname:text evtevent:text evtowner:int evtfoid:int evtenabled:char evttags:text"},
        {3079, 'r', NAMESPACE_PG, "pg_extension",
         "oid:int extname:text extowner:int extnamespace:int extrelocatable:bool extversion:text extconfig:text "
         "extcondition:text"},
        {2328, 'r', NAMESPACE_PG, "pg_foreign_data_wrapper",
         "oid:int fdwname:text fdwowner:int fdwhandler:int fdwvalidator:int fdwacl:text fdwoptions:text"},
        {1417, 'r', NAMESPACE_PG, "pg_foreign_server",
         "oid:int srvname:text srvowner:int srvfdw:int srvtype:text srvversion:text srvacl:text srvoptions:text"},
        {3118, 'r', NAMESPACE_PG, "pg_foreign_table",
         "ftrelid:int ftserver:int ftoptions:text"},
        {2610, 'r', NAMESPACE_PG, "pg_index",
         "indexrelid:int indrelid:int indnatts:int indnkeyatts:int indisunique:bool indnullsnotdistinct:bool "
         "indisprimary:bool indisexclusion:bool indimmediate:bool indisclustered:bool indisvalid:bool "
         "indcheckxmin:bool indisready:bool indislive:bool indisreplident:bool indkey:text indcollation:text "
         "indclass:text indoption:text indexprs:text indpred:text"},
        {2611, 'r', NAMESPACE_PG, "pg_inherits",
         "inhrelid:int inhparent:int inhseqno:int inhdetachpending:bool"},
        {2612, 'r', NAMESPACE_PG, "pg_language",
         "oid:int lanname:text lanowner:int lanispl:bool lanpltrusted:bool lanplcallfoid:int laninline:int "
         "lanvalidator:int lanacl:text"},
        {2995, 'r', NAMESPACE_PG, "pg_largeobject_metadata",
         "oid:int lomowner:int lomacl:text"},
        {2615, 'r', NAMESPACE_PG, "pg_namespace",
         "oid:int nspname:text nspowner:int nspacl:text"},
        {2616, 'r', NAMESPACE_PG, "pg_opclass",
         "oid:int opcmethod:int opcname:text opcnamespace:int opcowner:int opcfamily:int opcintype:int opcdefault:bool "
         "opckeytype:int"},
        {2617, 'r', NAMESPACE_PG, "pg_operator",
         "oid:int oprname:text oprnamespace:int oprowner:int oprkind:char oprcanmerge:bool oprcanhash:bool oprleft:int "
         "oprright:int oprresult:int oprcom:int oprnegate:int oprcode:text oprrest:text oprjoin:text"},
        {2753, 'r', NAMESPACE_PG, "pg_opfamily",
         "oid:int opfmethod:int opfname:text opfnamespace:int opfowner:int"},
        {3350, 'r', NAMESPACE_PG, "pg_partitioned_table",
         "partrelid:int partstrat:char partnatts:int partdefid:int partattrs:text partclass:text partcollation:text "
         "partexprs:text"},
        {3256, 'r', NAMESPACE_PG, "pg_policy",
         "oid:int polname:text polrelid:int polcmd:char polpermissive:bool polroles:text polqual:text "
         "polwithcheck:text"},
        {1255, 'r', NAMESPACE_PG, "pg_proc",
         "oid:int proname:text pronamespace:int proowner:int prolang:int procost:real prorows:real provariadic:int "
         "prosupport:text prokind:char prosecdef:bool proleakproof:bool proisstrict:bool proretset:bool "
         "provolatile:char proparallel:char pronargs:int pronargdefaults:int prorettype:int proargtypes:text "
         "proallargtypes:text proargmodes:text proargnames:text proargdefaults:text protrftypes:text prosrc:text "
         "probin:text prosqlbody:text proconfig:text proacl:text"},
        {6104, 'r', NAMESPACE_PG, "pg_publication",
         "oid:int pubname:text pubowner:int puballtables:bool pubinsert:bool pubupdate:bool pubdelete:bool "
         "pubtruncate:bool pubviaroot:bool"},
        {6237, 'r', NAMESPACE_PG, "pg_publication_namespace",
         "oid:int pnpubid:int pnnspid:int"},
        {6106, 'r', NAMESPACE_PG, "pg_publication_rel",
         "oid:int prpubid:int prrelid:int prqual:text prattrs:text"},
        {3541, 'r', NAMESPACE_PG, "pg_range",
         "rngtypid:int rngsubtype:int rngmultitypid:int rngcollation:int rngsubopc:int rngcanonical:text "
         "rngsubdiff:text"},
        {2618, 'r', NAMESPACE_PG, "pg_rewrite",
         "oid:int rulename:text ev_class:int ev_type:char ev_enabled:char is_instead:bool ev_qual:text ev_action:text"},
        {2224, 'r', NAMESPACE_PG, "pg_sequence",
         "seqrelid:int seqtypid:int seqstart:int seqincrement:int seqmax:int seqmin:int seqcache:int seqcycle:bool"},
        {1214, 'r', NAMESPACE_PG, "pg_shdepend",
         "dbid:int classid:int objid:int objsubid:int refclassid:int refobjid:int deptype:char"},
        {2396, 'r', NAMESPACE_PG, "pg_shdescription",
         "objoid:int classoid:int description:text"},
        {3381, 'r', NAMESPACE_PG, "pg_statistic_ext",
         "oid:int stxrelid:int stxname:text stxnamespace:int stxowner:int stxstattarget:int stxkeys:text stxkind:text "
         "stxexprs:text"},
        {6100, 'r', NAMESPACE_PG, "pg_subscription",
         "oid:int subdbid:int subskiplsn:text subname:text subowner:int subenabled:bool subbinary:bool substream:bool "
         "subtwophasestate:char subdisableonerr:bool subconninfo:text subslotname:text subsynccommit:text "
         "subpublications:text"},
        {1213, 'r', NAMESPACE_PG, "pg_tablespace",
         "oid:int spcname:text spcowner:int spcacl:text spcoptions:text"},
        {2620, 'r', NAMESPACE_PG, "pg_trigger",
         "oid:int tgrelid:int tgparentid:int tgname:text tgfoid:int tgtype:int tgenabled:char tgisinternal:bool "
         "tgconstrrelid:int tgconstrindid:int tgconstraint:int tgdeferrable:bool tginitdeferred:bool tgnargs:int "
         "tgattr:text tgargs:text tgqual:text tgoldtable:text tgnewtable:text"},
        {3602, 'r', NAMESPACE_PG, "pg_ts_config",
         "oid:int cfgname:text cfgnamespace:int cfgowner:int cfgparser:int"},
        {3600, 'r', NAMESPACE_PG, "pg_ts_dict",
         "oid:int dictname:text dictnamespace:int dictowner:int dicttemplate:int dictinitoption:text"},
        {3601, 'r', NAMESPACE_PG, "pg_ts_parser",
         "oid:int prsname:text prsnamespace:int prsstart:text prstoken:text prsend:text prsheadline:text "
         "prslextype:text"},
        {3764, 'r', NAMESPACE_PG, "pg_ts_template",
         "oid:int tmplname:text tmplnamespace:int tmplinit:text tmpllexize:text"},
        {1247, 'r', NAMESPACE_PG, "pg_type",
         "oid:int typname:text typnamespace:int typowner:int typlen:int typbyval:bool typtype:char typcategory:char "
         "typispreferred:bool typisdefined:bool typdelim:char typrelid:int typsubscript:text typelem:int typarray:int "
         "typinput:text typoutput:text typreceive:text typsend:text typmodin:text typmodout:text typanalyze:text "
         "typalign:char typstorage:char typnotnull:bool typbasetype:int typtypmod:int typndims:int typcollation:int "
         "typdefaultbin:text typdefault:text typacl:text"},
        {1418, 'r', NAMESPACE_PG, "pg_user_mapping",
         "oid:int umuser:int umserver:int umoptions:text"},
        {12081, 'v', NAMESPACE_PG, "pg_available_extensions",
         "name:text default_version:text installed_version:text comment:text"},
        {12077, 'v', NAMESPACE_PG, "pg_cursors",
         "name:text statement:text is_holdable:bool is_binary:bool is_scrollable:bool creation_time:time"},
        {12010, 'v', NAMESPACE_PG, "pg_group",
         "groname:text grosysid:int grolist:text"},
        {12043, 'v', NAMESPACE_PG, "pg_indexes",
         "schemaname:text tablename:text indexname:text tablespace:text indexdef:text"},
        {12073, 'v', NAMESPACE_PG, "pg_locks",
         "locktype:text database:int relation:int page:int tuple:int virtualxid:text transactionid:int classid:int "
         "objid:int objsubid:int virtualtransaction:text pid:int mode:text granted:bool fastpath:bool waitstart:time"},
        {12038, 'v', NAMESPACE_PG, "pg_matviews",
         "schemaname:text matviewname:text matviewowner:text tablespace:text hasindexes:bool ispopulated:bool "
         "definition:text"},
        {12018, 'v', NAMESPACE_PG, "pg_policies",
         "schemaname:text tablename:text policyname:text permissive:text roles:text cmd:text qual:text with_check:text"},
        {12095, 'v', NAMESPACE_PG, "pg_prepared_statements",
         "name:text statement:text prepare_time:time parameter_types:text from_sql:bool generic_plans:int "
         "custom_plans:int"},
        {12090, 'v', NAMESPACE_PG, "pg_prepared_xacts",
         "transaction:int gid:text prepared:time owner:text database:text"},
        {12257, 'v', NAMESPACE_PG, "pg_replication_slots",
         "slot_name:text plugin:text slot_type:text datoid:int database:text temporary:bool active:bool active_pid:int "
         "xmin:int catalog_xmin:int restart_lsn:text confirmed_flush_lsn:text wal_status:text safe_wal_size:int "
         "two_phase:bool"},
        {12000, 'v', NAMESPACE_PG, "pg_roles",
         "rolname:text rolsuper:bool rolinherit:bool rolcreaterole:bool rolcreatedb:bool rolcanlogin:bool "
         "rolreplication:bool rolconnlimit:int rolpassword:text rolvaliduntil:time rolbypassrls:bool rolconfig:text "
         "oid:int"},
        {12023, 'v', NAMESPACE_PG, "pg_rules",
         "schemaname:text tablename:text rulename:text definition:text"},
        {12048, 'v', NAMESPACE_PG, "pg_sequences",
         "schemaname:text sequencename:text sequenceowner:text data_type:text start_value:int min_value:int "
         "max_value:int increment_by:int cycle:bool cache_size:int last_value:int"},
        {12104, 'v', NAMESPACE_PG, "pg_settings",
         "name:text setting:text unit:text category:text short_desc:text extra_desc:text context:text vartype:text "
         "source:text min_val:text max_val:text enumvals:text boot_val:text reset_val:text sourcefile:text "
         "sourceline:int pending_restart:bool"},
        {12005, 'v', NAMESPACE_PG, "pg_shadow",
         "usename:text usesysid:int usecreatedb:bool usesuper:bool userepl:bool usebypassrls:bool passwd:text "
         "valuntil:time useconfig:text"},
        {12222, 'v', NAMESPACE_PG, "pg_stat_activity",
         "datid:int datname:text pid:int leader_pid:int usesysid:int usename:text application_name:text "
         "client_addr:text client_hostname:text client_port:int backend_start:time xact_start:time query_start:time "
         "state_change:time wait_event_type:text wait_event:text state:text backend_xid:int backend_xmin:int "
         "query_id:int query:text backend_type:text node:text"},
        {12192, 'v', NAMESPACE_PG, "pg_stat_user_indexes",
         "relid:int indexrelid:int schemaname:text relname:text indexrelname:text idx_scan:int idx_tup_read:int "
         "idx_tup_fetch:int"},
        {12161, 'v', NAMESPACE_PG, "pg_stat_user_tables",
         "relid:int schemaname:text relname:text seq_scan:int seq_tup_read:int idx_scan:int idx_tup_fetch:int "
         "n_tup_ins:int n_tup_upd:int n_tup_del:int n_tup_hot_upd:int n_live_tup:int n_dead_tup:int "
         "n_mod_since_analyze:int n_ins_since_vacuum:int last_vacuum:time last_autovacuum:time last_analyze:time "
         "last_autoanalyze:time vacuum_count:int autovacuum_count:int analyze_count:int autoanalyze_count:int"},
        {12171, 'v', NAMESPACE_PG, "pg_statio_all_tables",
         "relid:int schemaname:text relname:text"},
        {12179, 'v', NAMESPACE_PG, "pg_statio_user_tables",
         "relid:int schemaname:text relname:text heap_blks_read:int heap_blks_hit:int idx_blks_read:int "
         "idx_blks_hit:int toast_blks_read:int toast_blks_hit:int tidx_blks_read:int tidx_blks_hit:int"},
        {12053, 'v', NAMESPACE_PG, "pg_stats",
         "schemaname:text tablename:text attname:text inherited:bool null_frac:real avg_width:int n_distinct:real "
         "most_common_vals:text most_common_freqs:text histogram_bounds:text correlation:real most_common_elems:text "
         "most_common_elem_freqs:text elem_count_histogram:text"},
        {12033, 'v', NAMESPACE_PG, "pg_tables",
         "schemaname:text tablename:text tableowner:text tablespace:text hasindexes:bool hasrules:bool "
         "hastriggers:bool rowsecurity:bool"},
        {12126, 'v', NAMESPACE_PG, "pg_timezone_names",
         "name:text abbrev:text utc_offset:text is_dst:bool"},
        {12014, 'v', NAMESPACE_PG, "pg_user",
         "usename:text usesysid:int usecreatedb:bool usesuper:bool userepl:bool usebypassrls:bool passwd:text "
         "valuntil:time useconfig:text"},
        {12028, 'v', NAMESPACE_PG, "pg_views",
         "schemaname:text viewname:text viewowner:text definition:text"},
        {13236, 'v', NAMESPACE_INFORMATION, "applicable_roles",
         "grantee:text role_name:text is_grantable:text"},
        {13250, 'v', NAMESPACE_INFORMATION, "character_sets",
         "character_set_catalog:text character_set_schema:text character_set_name:text character_repertoire:text "
         "form_of_use:text default_collate_catalog:text default_collate_schema:text default_collate_name:text"},
        {13260, 'v', NAMESPACE_INFORMATION, "check_constraints",
         "constraint_catalog:text constraint_schema:text constraint_name:text check_clause:text"},
        {13265, 'v', NAMESPACE_INFORMATION, "collations",
         "collation_catalog:text collation_schema:text collation_name:text pad_attribute:text"},
        {13285, 'v', NAMESPACE_INFORMATION, "column_privileges",
         "grantor:text grantee:text table_catalog:text table_schema:text table_name:text column_name:text "
         "privilege_type:text is_grantable:text"},
        {13295, 'v', NAMESPACE_INFORMATION, "columns",
         "table_catalog:text table_schema:text table_name:text column_name:text ordinal_position:int "
         "column_default:text is_nullable:text data_type:text character_maximum_length:int character_octet_length:int "
         "numeric_precision:int numeric_precision_radix:int numeric_scale:int datetime_precision:int "
         "interval_type:text interval_precision:int character_set_catalog:text character_set_schema:text "
         "character_set_name:text collation_catalog:text collation_schema:text collation_name:text domain_catalog:text "
         "domain_schema:text domain_name:text udt_catalog:text udt_schema:text udt_name:text scope_catalog:text "
         "scope_schema:text scope_name:text maximum_cardinality:int dtd_identifier:text is_self_referencing:text "
         "is_identity:text identity_generation:text identity_start:text identity_increment:text identity_maximum:text "
         "identity_minimum:text identity_cycle:text is_generated:text generation_expression:text is_updatable:text"},
        {13300, 'v', NAMESPACE_INFORMATION, "constraint_column_usage",
         "table_catalog:text table_schema:text table_name:text column_name:text constraint_catalog:text "
         "constraint_schema:text constraint_name:text"},
        {13305, 'v', NAMESPACE_INFORMATION, "constraint_table_usage",
         "table_catalog:text table_schema:text table_name:text constraint_catalog:text constraint_schema:text "
         "constraint_name:text"},
        {13320, 'v', NAMESPACE_INFORMATION, "domains",
         "domain_catalog:text domain_schema:text domain_name:text data_type:text character_maximum_length:int "
         "character_octet_length:int character_set_catalog:text character_set_schema:text character_set_name:text "
         "collation_catalog:text collation_schema:text collation_name:text numeric_precision:int "
         "numeric_precision_radix:int numeric_scale:int datetime_precision:int interval_type:text "
         "interval_precision:int domain_default:text udt_catalog:text udt_schema:text udt_name:text scope_catalog:text "
         "scope_schema:text scope_name:text maximum_cardinality:int dtd_identifier:text"},
        {13493, 'v', NAMESPACE_INFORMATION, "element_types",
         "object_catalog:text object_schema:text object_name:text object_type:text collection_type_identifier:text "
         "data_type:text character_maximum_length:int character_octet_length:int character_set_catalog:text "
         "character_set_schema:text character_set_name:text collation_catalog:text collation_schema:text "
         "collation_name:text numeric_precision:int numeric_precision_radix:int numeric_scale:int "
         "datetime_precision:int interval_type:text interval_precision:int domain_default:text udt_catalog:text "
         "udt_schema:text udt_name:text scope_catalog:text scope_schema:text scope_name:text maximum_cardinality:int "
         "dtd_identifier:text"},
        {13325, 'v', NAMESPACE_INFORMATION, "enabled_roles",
         "role_name:text"},
        {13227, 'v', NAMESPACE_INFORMATION, "information_schema_catalog_name",
         "catalog_name:text"},
        {13329, 'v', NAMESPACE_INFORMATION, "key_column_usage",
         "constraint_catalog:text constraint_schema:text constraint_name:text table_catalog:text table_schema:text "
         "table_name:text column_name:text ordinal_position:int position_in_unique_constraint:int"},
        {13334, 'v', NAMESPACE_INFORMATION, "parameters",
         "specific_catalog:text specific_schema:text specific_name:text ordinal_position:int parameter_mode:text "
         "is_result:text as_locator:text parameter_name:text data_type:text character_maximum_length:int "
         "character_octet_length:int character_set_catalog:text character_set_schema:text character_set_name:text "
         "collation_catalog:text collation_schema:text collation_name:text numeric_precision:int "
         "numeric_precision_radix:int numeric_scale:int datetime_precision:int interval_type:text "
         "interval_precision:int udt_catalog:text udt_schema:text udt_name:text scope_catalog:text scope_schema:text "
         "scope_name:text maximum_cardinality:int dtd_identifier:text parameter_default:text"},
        {13339, 'v', NAMESPACE_INFORMATION, "referential_constraints",
         "constraint_catalog:text constraint_schema:text constraint_name:text unique_constraint_catalog:text "
         "unique_constraint_schema:text unique_constraint_name:text match_option:text update_rule:text "
         "delete_rule:text"},
        {13344, 'v', NAMESPACE_INFORMATION, "role_column_grants",
         "grantor:text grantee:text table_catalog:text table_schema:text table_name:text column_name:text "
         "privilege_type:text is_grantable:text"},
        {13421, 'v', NAMESPACE_INFORMATION, "role_table_grants",
         "grantor:text grantee:text table_catalog:text table_schema:text table_name:text privilege_type:text "
         "is_grantable:text with_hierarchy:text"},
        {13377, 'v', NAMESPACE_INFORMATION, "routines",
         "specific_catalog:text specific_schema:text specific_name:text routine_catalog:text routine_schema:text "
         "routine_name:text routine_type:text module_catalog:text module_schema:text module_name:text udt_catalog:text "
         "udt_schema:text udt_name:text data_type:text character_maximum_length:int character_octet_length:int "
         "character_set_catalog:text character_set_schema:text character_set_name:text collation_catalog:text "
         "collation_schema:text collation_name:text numeric_precision:int numeric_precision_radix:int "
         "numeric_scale:int datetime_precision:int interval_type:text interval_precision:int type_udt_catalog:text "
         "type_udt_schema:text type_udt_name:text scope_catalog:text scope_schema:text scope_name:text "
         "maximum_cardinality:int dtd_identifier:text routine_body:text routine_definition:text external_name:text "
         "external_language:text parameter_style:text is_deterministic:text sql_data_access:text is_null_call:text "
         "sql_path:text schema_level_routine:text max_dynamic_result_sets:int is_user_defined_cast:text "
         "is_implicitly_invocable:text security_type:text to_sql_specific_catalog:text to_sql_specific_schema:text "
         "to_sql_specific_name:text as_locator:text created:time last_altered:time new_savepoint_level:text "
         "is_udt_dependent:text result_cast_from_data_type:text result_cast_as_locator:text "
         "result_cast_char_max_length:int result_cast_char_octet_length:int result_cast_char_set_catalog:text "
         "result_cast_char_set_schema:text result_cast_char_set_name:text result_cast_collation_catalog:text "
         "result_cast_collation_schema:text result_cast_collation_name:text result_cast_numeric_precision:int "
         "result_cast_numeric_precision_radix:int result_cast_numeric_scale:int result_cast_datetime_precision:int "
         "result_cast_interval_type:text result_cast_interval_precision:int result_cast_type_udt_catalog:text "
         "result_cast_type_udt_schema:text result_cast_type_udt_name:text result_cast_scope_catalog:text "
         "result_cast_scope_schema:text result_cast_scope_name:text result_cast_maximum_cardinality:int "
         "result_cast_dtd_identifier:text"},
        {13382, 'v', NAMESPACE_INFORMATION, "schemata",
         "catalog_name:text schema_name:text schema_owner:text default_character_set_catalog:text "
         "default_character_set_schema:text default_character_set_name:text sql_path:text"},
        {13386, 'v', NAMESPACE_INFORMATION, "sequences",
         "sequence_catalog:text sequence_schema:text sequence_name:text data_type:text numeric_precision:int "
         "numeric_precision_radix:int numeric_scale:int start_value:text minimum_value:text maximum_value:text "
         "increment:text cycle_option:text"},
        {13411, 'v', NAMESPACE_INFORMATION, "table_constraints",
         "constraint_catalog:text constraint_schema:text constraint_name:text table_catalog:text table_schema:text "
         "table_name:text constraint_type:text is_deferrable:text initially_deferred:text enforced:text "
         "nulls_distinct:text"},
        {13416, 'v', NAMESPACE_INFORMATION, "table_privileges",
         "grantor:text grantee:text table_catalog:text table_schema:text table_name:text privilege_type:text "
         "is_grantable:text with_hierarchy:text"},
        {13425, 'v', NAMESPACE_INFORMATION, "tables",
         "table_catalog:text table_schema:text table_name:text table_type:text self_referencing_column_name:text "
         "reference_generation:text user_defined_type_catalog:text user_defined_type_schema:text "
         "user_defined_type_name:text is_insertable_into:text is_typed:text commit_action:text"},
        {13435, 'v', NAMESPACE_INFORMATION, "triggered_update_columns",
         "trigger_catalog:text trigger_schema:text trigger_name:text event_object_catalog:text "
         "event_object_schema:text event_object_table:text event_object_column:text"},
        {13440, 'v', NAMESPACE_INFORMATION, "triggers",
         "trigger_catalog:text trigger_schema:text trigger_name:text event_manipulation:text event_object_catalog:text "
         "event_object_schema:text event_object_table:text action_order:int action_condition:text "
         "action_statement:text action_orientation:text action_timing:text action_reference_old_table:text "
         "action_reference_new_table:text action_reference_old_row:text action_reference_new_row:text created:time"},
        {13463, 'v', NAMESPACE_INFORMATION, "user_defined_types",
         "user_defined_type_catalog:text user_defined_type_schema:text user_defined_type_name:text "
         "user_defined_type_category:text is_instantiable:text is_final:text ordering_form:text ordering_category:text "
         "ordering_routine_catalog:text ordering_routine_schema:text ordering_routine_name:text reference_type:text "
         "data_type:text character_maximum_length:int character_octet_length:int character_set_catalog:text "
         "character_set_schema:text character_set_name:text collation_catalog:text collation_schema:text "
         "collation_name:text numeric_precision:int numeric_precision_radix:int numeric_scale:int "
         "datetime_precision:int interval_type:text interval_precision:int source_dtd_identifier:text "
         "ref_dtd_identifier:text"},
        {13468, 'v', NAMESPACE_INFORMATION, "view_column_usage",
         "view_catalog:text view_schema:text view_name:text table_catalog:text table_schema:text table_name:text "
         "column_name:text"},
        {13478, 'v', NAMESPACE_INFORMATION, "view_table_usage",
         "view_catalog:text view_schema:text view_name:text table_catalog:text table_schema:text table_name:text"},
        {13483, 'v', NAMESPACE_INFORMATION, "views",
         "table_catalog:text table_schema:text table_name:text view_definition:text check_option:text "
         "is_updatable:text is_insertable_into:text is_trigger_updatable:text is_trigger_deletable:text "
         "is_trigger_insertable_into:text"},
        /* clang-format on */
};
const size_t catalog_table_count = sizeof(catalog_tables) / sizeof(catalog_tables[0]);
