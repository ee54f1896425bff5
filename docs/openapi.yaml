openapi: 3.0.3
info:
  title: mha4rdb
  version: "1"
  description: >-
    Every node serves this API on port 7400 (HTTPS) and on its Unix socket, and forwards requests to the leader when necessary. docs/api.md
    describes authentication. x-role is the minimum role that a route requires: nobody, node, read, operate or admin.
    The body of any change to a running cluster may have the precondition expect (schema Expect).
servers:
  - url: https://{node}:7400
    variables: {node: {default: 127.0.0.1}}
security: [{certificate: []}, {token: []}]
paths:
  /health:
    get:
      summary: Check that this node's store responds and is intact
      x-role: node
      parameters:
        - {name: group, in: query, schema: {type: string}, description: only this group}
      responses:
        "200": {$ref: "#/components/responses/Yes"}
        "503": {$ref: "#/components/responses/No"}
        default: {$ref: "#/components/responses/Error"}
  /liveness:
    get:
      summary: Check that the control process is working
      x-role: node
      responses:
        "200": {$ref: "#/components/responses/Yes"}
        "503": {$ref: "#/components/responses/No"}
        default: {$ref: "#/components/responses/Error"}
  /readiness:
    get:
      summary: Check that every instance on this node is ready
      x-role: node
      parameters:
        - {name: group, in: query, schema: {type: string}, description: only this group}
      responses:
        "200": {$ref: "#/components/responses/Yes"}
        "503": {$ref: "#/components/responses/No"}
        default: {$ref: "#/components/responses/Error"}
  /leader:
    get:
      summary: Check that this node holds the leader's lease or, with group, that group's lease
      x-role: node
      parameters:
        - {name: group, in: query, schema: {type: string}, description: only this group}
      responses:
        "200": {$ref: "#/components/responses/Yes"}
        "503": {$ref: "#/components/responses/No"}
        default: {$ref: "#/components/responses/Error"}
  /primary:
    get:
      summary: Check that this node runs a primary and holds its lease
      x-role: node
      parameters:
        - {name: group, in: query, schema: {type: string}, description: only this group}
      responses:
        "200": {$ref: "#/components/responses/Yes"}
        "503": {$ref: "#/components/responses/No"}
        default: {$ref: "#/components/responses/Error"}
  /replica:
    get:
      summary: Check that this node runs a replica
      x-role: node
      parameters:
        - {name: group, in: query, schema: {type: string}, description: only this group}
        - {name: lag, in: query, schema: {type: string}, description: "maximum replication lag, in bytes or with a unit such as 16MB"}
        - {name: tag_KEY, in: query, schema: {type: string}, description: "required value of the instance's tag KEY; an unset tag has the value no"}
      responses:
        "200": {$ref: "#/components/responses/Yes"}
        "503": {$ref: "#/components/responses/No"}
        default: {$ref: "#/components/responses/Error"}
  /read-only:
    get:
      summary: Check that this node runs a primary or a replica
      x-role: node
      parameters:
        - {name: group, in: query, schema: {type: string}, description: only this group}
        - {name: lag, in: query, schema: {type: string}, description: "maximum replication lag, in bytes or with a unit such as 16MB"}
        - {name: tag_KEY, in: query, schema: {type: string}, description: "required value of the instance's tag KEY; an unset tag has the value no"}
      responses:
        "200": {$ref: "#/components/responses/Yes"}
        "503": {$ref: "#/components/responses/No"}
        default: {$ref: "#/components/responses/Error"}
  /synchronous:
    get:
      summary: Check that this node runs a synchronous replica
      x-role: node
      parameters:
        - {name: group, in: query, schema: {type: string}, description: only this group}
        - {name: lag, in: query, schema: {type: string}, description: "maximum replication lag, in bytes or with a unit such as 16MB"}
        - {name: tag_KEY, in: query, schema: {type: string}, description: "required value of the instance's tag KEY; an unset tag has the value no"}
      responses:
        "200": {$ref: "#/components/responses/Yes"}
        "503": {$ref: "#/components/responses/No"}
        default: {$ref: "#/components/responses/Error"}
  /:
    get:
      summary: Get the status page (docs/status-page.md)
      x-role: nobody
      responses:
        "200": {description: the page, content: {text/html: {schema: {type: string}}}}
        default: {$ref: "#/components/responses/Error"}
  /ui/{file}:
    parameters: [{name: file, in: path, required: true, schema: {type: string}}]
    get:
      summary: Get a static file of the status page
      x-role: nobody
      responses:
        "200": {description: a style sheet, a script or a picture, content: {"*/*": {schema: {type: string}}}}
        default: {$ref: "#/components/responses/Error"}
  /metrics:
    get:
      summary: Get this node's metrics; the leader adds those of the cluster
      x-role: node
      parameters:
        - {name: format, in: query, schema: {type: string, enum: [prometheus, influx]}, description: the default is prometheus}
      responses:
        "200": {description: the metrics, content: {text/plain: {schema: {type: string}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/status:
    get:
      summary: Get the cluster status
      x-role: read
      responses:
        "200": {description: success, content: {application/json: {schema: {$ref: "#/components/schemas/Status"}}}}
        "503":
          description: there is no leader; message names the unreachable voters, and any other fields are this node's local view
          content: {application/json: {schema: {$ref: "#/components/schemas/OwnView"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/nodes:
    get:
      summary: List the nodes
      x-role: read
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, nodes], properties: {version: {type: integer}, nodes: {type: array, items: {$ref: "#/components/schemas/Node"}}, downgrade: {$ref: "#/components/schemas/Downgrade"}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      summary: Create a join token; without a name, the joining host chooses one
      x-role: admin
      requestBody:
        content:
          application/json:
            schema: {type: object, properties: {name: {type: string}, role: {type: string}, ttl_s: {type: integer}, renew: {type: boolean, description: "the token is for mhad renew on the offline member of that name"}, proof: {type: string, description: "used by mhad init: the id of a token derived from a shared secret; the response's token is then empty"}, hash: {type: string, description: with proof; the hash of that token's secret}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, node, role, token, expires_at], properties: {version: {type: integer}, node: {type: string}, role: {type: string}, token: {type: string}, expires_at: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/groups:
    get:
      summary: List the groups
      x-role: read
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, groups], properties: {version: {type: integer}, groups: {type: array, items: {$ref: "#/components/schemas/Group"}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/vips:
    get:
      summary: List the VIPs
      x-role: read
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, vips], properties: {version: {type: integer}, vips: {type: array, items: {$ref: "#/components/schemas/Vip"}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/events:
    get:
      summary: List events
      x-role: read
      parameters:
        - {name: after, in: query, schema: {type: integer}, description: "the entries that follow this ID; without it or with 0, the latest"}
        - {name: limit, in: query, schema: {type: integer}, description: maximum number of entries}
        - {name: since, in: query, schema: {type: integer}, description: "only entries from this time on, in ms since 1970"}
        - {name: group, in: query, schema: {type: string}, description: only the events of this group}
        - {name: wait, in: query, schema: {type: integer}, description: seconds to wait for the first event}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, events], properties: {version: {type: integer}, events: {type: array, items: {$ref: "#/components/schemas/Event"}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/audit:
    get:
      summary: List audit log entries
      x-role: operate
      parameters:
        - {name: after, in: query, schema: {type: integer}, description: "the entries that follow this ID; without it or with 0, the latest"}
        - {name: limit, in: query, schema: {type: integer}, description: maximum number of entries}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, requests], properties: {version: {type: integer}, requests: {type: array, items: {$ref: "#/components/schemas/Request"}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/store:
    get:
      summary: Get the store's size, schema version, last backup and free space
      x-role: read
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, schema, bytes, leader, nodes], properties: {version: {type: integer}, schema: {type: integer}, bytes: {type: integer, description: size of the store on the leader's disk}, database_bytes: {type: integer, description: pages in use in the database config}, database_limit_bytes: {type: integer, description: 0 if the leader does not report sizes}, leader: {type: string}, nodes: {type: array}, downgrade: {$ref: "#/components/schemas/Downgrade"}, repository: {$ref: "#/components/schemas/Backups"}, backup: {type: object, nullable: true, description: "the backup in progress", properties: {phase: {type: string, description: "reading, writing, command, or nothing yet"}, data_bytes: {type: integer}, running_ms: {type: integer}}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/store/restore:
    post:
      summary: Start a restore of the database config; `/v1/backup` shows its progress and result
      x-role: admin
      requestBody:
        content:
          application/json:
            schema: {$ref: "#/components/schemas/StoreTarget"}
      responses:
        "200": {description: success, content: {application/json: {schema: {$ref: "#/components/schemas/BackupJobs"}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/store/export:
    post:
      summary: Fetch a backup of the store from the repository, for a download
      x-role: admin
      requestBody:
        content:
          application/json:
            schema: {$ref: "#/components/schemas/StoreTarget"}
      responses:
        "200": {description: success, content: {application/json: {schema: {$ref: "#/components/schemas/BackupJobs"}}}}
        default: {$ref: "#/components/responses/Error"}
    get:
      summary: Download a piece of that backup's database config as a SQLite file; the last piece, or a pause of 30 s, ends the job
      x-role: admin
      parameters:
        - {name: id, in: query, schema: {type: integer}, description: the job}
        - {name: offset, in: query, schema: {type: integer}, description: in bytes}
      responses:
        "200":
          description: success; without `data`, the file is not ready yet
          content:
            application/json:
              schema:
                type: object
                properties:
                  version: {type: integer}
                  data: {type: string, description: unpadded base64url}
                  bytes: {type: integer, description: size of the whole file}
        default: {$ref: "#/components/responses/Error"}
  /v1/store/backup:
    post:
      summary: Back up the store on the leader
      x-role: operate
      requestBody:
        content:
          application/json:
            schema: {type: object, properties: {to: {type: string}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, node, path, bytes], properties: {version: {type: integer}, node: {type: string}, path: {type: string}, bytes: {type: integer}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/policy:
    get:
      summary: List the cluster policies
      x-role: read
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, policies], properties: {version: {type: integer}, policies: {type: array}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      summary: Set a cluster policy
      x-role: admin
      requestBody:
        content:
          application/json:
            schema: {type: object, required: [name, value], properties: {name: {type: string}, value: {type: string}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, name, value], properties: {version: {type: integer}, name: {type: string}, value: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/routes:
    get:
      summary: List the API routes and the caller's identity
      x-role: read
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, node, name, role, routes], properties: {version: {type: integer}, node: {type: string, description: the responding node}, name: {type: string, description: the caller}, role: {type: string}, routes: {type: array}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/alerts:
    get:
      summary: List firing and recent alerts, rules and sinks
      x-role: read
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, alerts, rules, sinks], properties: {version: {type: integer}, alerts: {type: array, items: {$ref: "#/components/schemas/Alert"}}, rules: {type: array}, sinks: {type: array, description: "roles other than admin see only the scheme and host of a URL"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/alerts/ack:
    post:
      summary: Acknowledge an alert
      x-role: operate
      requestBody:
        content:
          application/json:
            schema: {type: object, properties: {id: {type: integer}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, text], properties: {version: {type: integer}, text: {type: string}, secret: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/alerts/test:
    post:
      summary: Send a test notification to each sink, or to the one that is named
      x-role: operate
      requestBody:
        content:
          application/json:
            schema: {type: object, properties: {name: {type: string}}}
      responses:
        "200":
          description: the result for each sink
          content:
            application/json:
              schema: {type: object, required: [version, node, sinks], properties: {version: {type: integer}, node: {type: string, description: the sender}, sinks: {type: array, items: {type: object, required: [name, delivered, error], properties: {name: {type: string}, delivered: {type: boolean}, error: {type: string}}}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/alerts/rule:
    post:
      summary: Set an alert rule, or remove it if the expression is omitted
      x-role: admin
      requestBody:
        content:
          application/json:
            schema: {type: object, properties: {name: {type: string}, expression: {type: string}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, text], properties: {version: {type: integer}, text: {type: string}, secret: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/alerts/sink:
    post:
      summary: Set an alert sink (a webhook URL, syslog or command), or remove it if the target is omitted
      x-role: admin
      requestBody:
        content:
          application/json:
            schema: {type: object, properties: {name: {type: string}, target: {type: string}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, text], properties: {version: {type: integer}, text: {type: string}, secret: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/certs:
    get:
      summary: List the issued certificates
      x-role: read
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, certificates], properties: {version: {type: integer}, certificates: {type: array}, ca_pem: {type: string, description: "what clients should trust: two CAs during a replacement"}, replacement: {type: object, description: the running or last one, properties: {step: {type: string, enum: [restricting, trusting, renewing, overlap, switching, retiring, done]}, waiting: {type: string}, switch_at: {type: string}, encrypting: {type: boolean}, left_out: {type: array, items: {type: string}}, password: {type: string, description: "of the repository: changing, needed (post it to /v1/backup/password), or empty"}, password_error: {type: string}}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/certs/issue:
    post:
      summary: Sign an administrator's certificate request
      x-role: admin
      requestBody:
        content:
          application/json:
            schema: {type: object, required: [name, request], properties: {name: {type: string}, request: {type: string}, days: {type: integer}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, cert, ca], properties: {version: {type: integer}, cert: {type: string}, ca: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/certs/renew:
    post:
      summary: Renew the calling node's certificate
      x-role: node
      requestBody:
        content:
          application/json:
            schema: {type: object, required: [request], properties: {request: {type: string}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, cert, ca], properties: {version: {type: integer}, cert: {type: string}, ca: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/certs/rotate:
    post:
      summary: Make nodes renew their certificates now
      x-role: admin
      requestBody:
        content:
          application/json:
            schema: {type: object, properties: {node: {type: string}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, asked, unreachable], properties: {version: {type: integer}, asked: {type: array}, unreachable: {type: array}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/certs/replace-ca:
    post:
      summary: Start to replace the CA, the key of the secrets and the repository's password. While that runs, only change the end of the overlap
      x-role: admin
      requestBody:
        content:
          application/json:
            schema: {type: object, properties: {overlap_s: {type: integer, description: "from now; required to start a replacement"}, password: {type: string, description: "the repository's new one; required while backups are on"}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, others], properties: {version: {type: integer}, others: {type: object, description: "the names of the groups, users, webhooks, tokens, admins and repositories whose secrets you must change or check"}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/certs/revoke:
    post:
      summary: Revoke a certificate
      x-role: admin
      requestBody:
        content:
          application/json:
            schema: {type: object, required: [serial], properties: {serial: {type: string, description: "hexadecimal, as OpenSSL or a browser prints it"}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, serial, name], properties: {version: {type: integer}, serial: {type: string}, name: {type: string}, unconfirmed: {$ref: "#/components/schemas/UnconfirmedPorts"}, warnings: {type: array, items: {type: string}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/tokens:
    get:
      summary: List the API tokens and the unused join tokens
      x-role: admin
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, tokens], properties: {version: {type: integer}, tokens: {type: array, items: {$ref: "#/components/schemas/Token"}}, join_tokens: {type: array, items: {type: object, required: [name, role, expires_at], properties: {name: {type: string, description: "join:NODE, or join:ID if the token names no node"}, role: {type: string, enum: [data, arbiter]}, created_at: {type: string}, created_by: {type: string}, expires_at: {type: string}}}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/tokens/add:
    post:
      summary: Create an API token, which is returned only once
      x-role: admin
      requestBody:
        content:
          application/json:
            schema: {type: object, required: [name, role], properties: {name: {type: string}, role: {type: string, enum: [read, operate, admin]}, ttl_s: {type: integer}, if_not_exists: {type: boolean, description: answer 409 instead of revoking a token of this name}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, name, role, token, expires_at], properties: {version: {type: integer}, name: {type: string}, role: {type: string}, token: {type: string}, expires_at: {type: string}, replaced: {type: boolean, description: an old token of this name was revoked}, unconfirmed: {$ref: "#/components/schemas/UnconfirmedPorts"}, warnings: {type: array, items: {type: string}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/tokens/drop:
    post:
      summary: Revoke an API token or an unused join token
      x-role: admin
      requestBody:
        content:
          application/json:
            schema: {type: object, required: [name], properties: {name: {type: string}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, name], properties: {version: {type: integer}, name: {type: string}, unconfirmed: {$ref: "#/components/schemas/UnconfirmedPorts"}, warnings: {type: array, items: {type: string}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/users:
    get:
      summary: List the store's users
      description: The member tables of a user maps each table to the list of its privileges.
      x-role: admin
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, users], properties: {version: {type: integer}, users: {type: array}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/users/add:
    post:
      summary: Create a user
      x-role: admin
      requestBody:
        content:
          application/json:
            schema: {type: object, required: [name, verifier], properties: {name: {type: string}, verifier: {type: string}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, name], properties: {version: {type: integer}, name: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/users/passwd:
    post:
      summary: Change a user's password
      x-role: admin
      requestBody:
        content:
          application/json:
            schema: {type: object, required: [name, verifier], properties: {name: {type: string}, verifier: {type: string}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, name], properties: {version: {type: integer}, name: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/users/grant:
    post:
      summary: Grant a privilege
      x-role: admin
      requestBody:
        content:
          application/json:
            schema:
              type: object
              required: [name, right]
              properties:
                name: {type: string}
                right: {type: string, description: "readonly, readwrite, admin or superuser; with tables, all or a list such as select,insert"}
                database: {type: string}
                tables: {type: array, items: {type: string}, description: "tables and views of config; a single * stands for all"}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, name], properties: {version: {type: integer}, name: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/users/revoke:
    post:
      summary: Revoke a privilege
      x-role: admin
      requestBody:
        content:
          application/json:
            schema:
              type: object
              required: [name, right]
              properties:
                name: {type: string}
                right: {type: string, description: "readonly, readwrite, admin or superuser; with tables, all or a list such as select,insert"}
                database: {type: string}
                tables: {type: array, items: {type: string}, description: "tables and views of config; a single * stands for all"}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, name], properties: {version: {type: integer}, name: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/users/drop:
    post:
      summary: Drop a user
      x-role: admin
      requestBody:
        content:
          application/json:
            schema: {type: object, required: [name], properties: {name: {type: string}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, name], properties: {version: {type: integer}, name: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/cluster/init:
    post:
      summary: Create a new cluster on this node
      x-role: admin
      requestBody:
        content:
          application/json:
            schema: {type: object, properties: {dialect: {type: string, enum: [postgresql, sqlite], description: "of a new store (default: postgresql); refused for a restored or embedded store, which keeps its own"}, restore: {type: string}, repository: {type: string, description: "where the backup came from; its sinks are held back until this repository is taken over"}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, cluster, uuid], properties: {version: {type: integer}, cluster: {type: string}, uuid: {type: string}, dialect: {type: string, enum: [postgresql, sqlite]}, warnings: {type: array, items: {type: string}, description: what to do about credentials after a restore}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/cluster/stop:
    post:
      summary: Stop all groups until a host boots, and back up their last logs and the store. Repeat the request after a 504
      x-role: operate
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, text], properties: {version: {type: integer}, text: {type: string}, warnings: {type: array, items: {type: string}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/cluster/start:
    post:
      summary: Start the groups that were stopped with the cluster. Repeat the request after a 504
      x-role: operate
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, text], properties: {version: {type: integer}, text: {type: string}, warnings: {type: array, items: {type: string}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/join:
    post:
      summary: Join the cluster (used by mhad join). More than five attempts per second from one address get 429
      x-role: nobody
      requestBody:
        content:
          application/json:
            schema: {type: object, properties: {member: {type: string, description: "a node name, with the serial of its certificate: only return uuid and removed"}, serial: {type: string}, renew: {type: boolean, description: the token renews the certificate of a member}, lookup: {type: string, description: "a node name: only return cluster, uuid, ca (the fingerprint), role, proof and admitted. Otherwise id and secret are required"}, id: {type: string}, secret: {type: string}, preview: {type: boolean, description: "only return the layout; the token stays unused. Otherwise address, role and the ports are required"}, node: {type: string, description: required if the token names no node}, request: {type: string}, address: {type: string}, role: {type: string}, failure_domain: {type: string}, peer_port: {type: integer}, raft_port: {type: integer}, sql_port: {type: integer}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version], properties: {version: {type: integer}, layout: {type: object, description: "only with preview, instead of the other fields: the nodes, ports, groups and VIPs, and the leader's engines and instances"}, cert: {type: string}, ca: {type: string}, uuid: {type: string}, profile: {type: string}, cluster: {type: string}, role: {type: string}, proof: {type: string, description: empty unless a shared secret admits the node}, removed: {type: boolean}, admitted: {type: boolean, description: the name is or was a member's}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/nodes/{node}/maintenance:
    parameters: [{$ref: "#/components/parameters/node"}]
    post:
      summary: Turn maintenance mode on or off; the host may go down once the node's shutdown.ready is true
      x-role: operate
      requestBody:
        content:
          application/json:
            schema: {type: object, properties: {expect: {$ref: "#/components/schemas/Expect"}, on: {type: boolean}, accept_outage: {type: boolean, description: "Required if the node's shutdown.outage is not empty"}, force: {type: boolean, description: "Overrules shutdown.refusal and shutdown.outage, and discards data that does not replicate"}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, text], properties: {version: {type: integer}, text: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/nodes/{node}/remove:
    parameters: [{$ref: "#/components/parameters/node"}]
    post:
      summary: Remove a node permanently
      x-role: admin
      requestBody:
        content:
          application/json:
            schema: {type: object, properties: {expect: {$ref: "#/components/schemas/Expect"}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, text], properties: {version: {type: integer}, text: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/nodes/{node}/keep:
    parameters: [{$ref: "#/components/parameters/node"}]
    post:
      summary: Cancel a pending removal
      x-role: admin
      requestBody:
        content:
          application/json:
            schema: {type: object, properties: {}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, text], properties: {version: {type: integer}, text: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/nodes/{node}/move:
    parameters: [{$ref: "#/components/parameters/node"}]
    post:
      summary: Change the address of a stopped node
      x-role: admin
      requestBody:
        content:
          application/json:
            schema: {type: object, required: [address], properties: {expect: {$ref: "#/components/schemas/Expect"}, address: {type: string}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, text], properties: {version: {type: integer}, text: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/nodes/{node}/log-level:
    parameters: [{$ref: "#/components/parameters/node"}]
    post:
      summary: Set a node's log level until mhad restarts
      x-role: operate
      requestBody:
        content:
          application/json:
            schema: {type: object, required: [level], properties: {level: {type: string, enum: [debug, info, warn, error]}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, text], properties: {version: {type: integer}, text: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/nodes/{node}/support:
    parameters: [{$ref: "#/components/parameters/node"}]
    get:
      summary: Get a node's diagnostics for a support bundle
      x-role: operate
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, node, program, config, links, log], properties: {version: {type: integer}, node: {type: string}, program: {type: string}, config: {type: object}, links: {type: array}, log: {type: array, items: {type: string}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/groups/{group}/create:
    parameters: [{$ref: "#/components/parameters/group"}]
    post:
      summary: Create a group, after every online node has checked it; an existing database on its first primary is adopted
      x-role: admin
      requestBody:
        content:
          application/json:
            schema:
              type: object
              description: What is omitted is taken from a removed group of this name, or else from node.yaml
              properties:
                node: {type: string, description: "the first primary; default: the leader"}
                force: {type: boolean, description: "accept a first primary that may lack the data of the removed group"}
                engine: {type: string, description: "the name of an entry of `engines` in node.yaml; default: use `instances`"}
                port: {type: integer}
                vips: {type: array, items: {type: string}}
                durability: {type: string, enum: [sync, async]}
                on_failure: {type: string, enum: [failover, restart]}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, text], properties: {version: {type: integer}, text: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/groups/{group}/remove:
    parameters: [{$ref: "#/components/parameters/group"}]
    post:
      summary: Remove a group and its VIPs; its servers are stopped and its data is kept. catalog.applied in /v1/nodes shows which nodes have finished
      x-role: admin
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, text], properties: {version: {type: integer}, text: {type: string}, warnings: {type: array, items: {type: string}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/groups/{group}/stop:
    parameters: [{$ref: "#/components/parameters/group"}]
    post:
      summary: Stop the servers of a group, and back up its last logs. Repeat the request after a 504
      x-role: operate
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, text], properties: {version: {type: integer}, text: {type: string}, warnings: {type: array, items: {type: string}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/groups/{group}/start:
    parameters: [{$ref: "#/components/parameters/group"}]
    post:
      summary: Start a stopped group, and wait until it serves. Repeat the request after a 504
      x-role: operate
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, text], properties: {version: {type: integer}, text: {type: string}, warnings: {type: array, items: {type: string}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/vips/add:
    post:
      summary: Add a VIP, after every online node has checked it
      x-role: admin
      requestBody:
        content:
          application/json:
            schema: {type: object, required: [address, owner], properties: {address: {type: string}, owner: {type: string, description: "leader, group:NAME or replica:NAME"}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, text], properties: {version: {type: integer}, text: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/vips/remove:
    post:
      summary: Remove a VIP
      x-role: admin
      requestBody:
        content:
          application/json:
            schema: {type: object, required: [address], properties: {address: {type: string}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, text], properties: {version: {type: integer}, text: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/groups/{group}/switchover:
    parameters: [{$ref: "#/components/parameters/group"}]
    post:
      summary: Switch the primary over without data loss; force accepts the loss of data that does not replicate
      x-role: operate
      requestBody:
        content:
          application/json:
            schema: {type: object, properties: {expect: {$ref: "#/components/schemas/Expect"}, to: {type: string}, force: {type: boolean}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, operation, primary, seconds, text], properties: {version: {type: integer}, operation: {type: integer}, primary: {type: string}, seconds: {type: number}, text: {type: string}, next_leader: {type: string, description: as in the status}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/groups/{group}/failover:
    parameters: [{$ref: "#/components/parameters/group"}]
    post:
      summary: Fail over; force accepts the loss of acknowledged commits
      x-role: operate
      requestBody:
        content:
          application/json:
            schema: {type: object, properties: {expect: {$ref: "#/components/schemas/Expect"}, to: {type: string}, force: {type: boolean}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, operation, primary, seconds, text], properties: {version: {type: integer}, operation: {type: integer}, primary: {type: string}, seconds: {type: number}, text: {type: string}, next_leader: {type: string, description: as in the status}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/groups/{group}/pause:
    parameters: [{$ref: "#/components/parameters/group"}]
    post:
      summary: Pause automatic failover
      x-role: operate
      requestBody:
        content:
          application/json:
            schema: {type: object, properties: {}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, operation, primary, seconds, text], properties: {version: {type: integer}, operation: {type: integer}, primary: {type: string}, seconds: {type: number}, text: {type: string}, next_leader: {type: string, description: as in the status}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/groups/{group}/resume:
    parameters: [{$ref: "#/components/parameters/group"}]
    post:
      summary: Resume automatic failover
      x-role: operate
      requestBody:
        content:
          application/json:
            schema: {type: object, properties: {}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, operation, primary, seconds, text], properties: {version: {type: integer}, operation: {type: integer}, primary: {type: string}, seconds: {type: number}, text: {type: string}, next_leader: {type: string, description: as in the status}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/groups/{group}/plan:
    parameters: [{$ref: "#/components/parameters/group"}]
    post:
      summary: Schedule a switchover; the time is in ms since 1970
      x-role: operate
      requestBody:
        content:
          application/json:
            schema: {type: object, required: [at], properties: {at: {type: integer}, to: {type: string}, force: {type: boolean}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, text], properties: {version: {type: integer}, text: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/groups/{group}/cancel:
    parameters: [{$ref: "#/components/parameters/group"}]
    post:
      summary: Cancel the scheduled switchover and restart
      x-role: operate
      requestBody:
        content:
          application/json:
            schema: {type: object, properties: {}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, text], properties: {version: {type: integer}, text: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/groups/{group}/unblock:
    parameters: [{$ref: "#/components/parameters/group"}]
    post:
      summary: Reset the failover and restart counts
      x-role: operate
      requestBody:
        content:
          application/json:
            schema: {type: object, properties: {}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, text], properties: {version: {type: integer}, text: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/groups/{group}/restart:
    parameters: [{$ref: "#/components/parameters/group"}]
    post:
      summary: Start a rolling restart; force accepts that MEMORY tables are emptied
      x-role: operate
      requestBody:
        content:
          application/json:
            schema: {type: object, properties: {expect: {$ref: "#/components/schemas/Expect"}, node: {type: string}, at: {type: integer}, force: {type: boolean}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, group, started_at, nodes], properties: {version: {type: integer}, group: {type: string}, started_at: {type: integer}, nodes: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/backup:
    get:
      summary: The backups, the restorable ranges and the running jobs
      x-role: read
      responses:
        "200": {description: success, content: {application/json: {schema: {$ref: "#/components/schemas/Repository"}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/backup/init:
    post:
      summary: Check a repository from every data node and start backups
      x-role: admin
      requestBody:
        content:
          application/json:
            schema:
              type: object
              properties:
                repository: {type: string}
                credentials: {type: object, description: "texts: RESTIC_PASSWORD, the AWS_ variables, SSH_KEY, SSH_KNOWN_HOSTS, CA_CERT"}
                force: {type: boolean, description: take over another cluster's repository}
                read_only: {type: boolean, description: only restore from it}
                must_exist: {type: boolean, description: fail unless the credentials open an existing repository}
                settings: {$ref: "#/components/schemas/BackupSettings"}
      responses:
        "200": {description: success, content: {application/json: {schema: {type: object, properties: {version: {type: integer}, text: {type: string}}}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/backup/set:
    post:
      summary: Change the schedule or the retention
      x-role: admin
      requestBody:
        content:
          application/json:
            schema:
              type: object
              properties:
                settings: {$ref: "#/components/schemas/BackupSettings"}
      responses:
        "200": {description: success, content: {application/json: {schema: {type: object, properties: {version: {type: integer}, text: {type: string}}}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/backup/password:
    post:
      summary: Begin to change the repository's password
      x-role: admin
      requestBody:
        content:
          application/json:
            schema: {type: object, properties: {password: {type: string}}}
      responses:
        "200": {description: success, content: {application/json: {schema: {type: object, properties: {version: {type: integer}, text: {type: string}}}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/backup/stop:
    post:
      summary: Stop all backups
      x-role: admin
      responses:
        "200": {description: success, content: {application/json: {schema: {type: object, properties: {version: {type: integer}, text: {type: string}}}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/backup/create:
    post:
      summary: Start base backups
      x-role: operate
      requestBody:
        content:
          application/json:
            schema:
              type: object
              properties:
                group: {type: string, description: "default: all"}
      responses:
        "200": {description: success, content: {application/json: {schema: {$ref: "#/components/schemas/BackupJobs"}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/backup/drill:
    post:
      summary: Start restore drills
      x-role: operate
      requestBody:
        content:
          application/json:
            schema:
              type: object
              properties:
                group: {type: string, description: "default: all"}
      responses:
        "200": {description: success, content: {application/json: {schema: {$ref: "#/components/schemas/BackupJobs"}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/backup/cancel:
    post:
      summary: Cancel running backups, drills and restores
      x-role: operate
      requestBody:
        content:
          application/json:
            schema:
              type: object
              properties:
                group: {type: string, description: "default: all"}
      responses:
        "200": {description: success, content: {application/json: {schema: {$ref: "#/components/schemas/BackupJobs"}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/restore-points:
    get:
      summary: List the restore points; refused until the leader has read the repository
      x-role: read
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, points], properties: {version: {type: integer}, points: {type: array, items: {$ref: "#/components/schemas/RestorePoint"}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/restore-points/create:
    post:
      summary: Begin a restore point, which counts once the list shows its id as complete; the first one ends the way back to release 0.5.0
      x-role: admin
      requestBody:
        content:
          application/json:
            schema: {type: object, required: [name], properties: {name: {type: string}, check: {type: boolean, description: only validate the request}}}
      responses:
        "200":
          description: success, also if this point is already being created
          content:
            application/json:
              schema: {type: object, required: [version, name], properties: {version: {type: integer}, name: {type: string}, id: {type: string}, closes_downgrade: {type: boolean}, warnings: {type: array, items: {type: string}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/restore-points/delete:
    post:
      summary: Delete a restore point, so that its backups can expire
      x-role: admin
      requestBody:
        content:
          application/json:
            schema: {type: object, required: [name], properties: {name: {type: string}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, text], properties: {version: {type: integer}, text: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/groups/{group}/restore:
    parameters: [{$ref: "#/components/parameters/group"}]
    post:
      summary: Start a restore in place; for a new group, give `create` the member `restore` with `source`, `target` and `force`
      x-role: admin
      requestBody:
        content:
          application/json:
            schema:
              type: object
              properties:
                expect: {$ref: "#/components/schemas/Expect"}
                target: {$ref: "#/components/schemas/RestoreTarget"}
                check: {type: boolean, description: only validate the request}
                force: {type: boolean, description: "accept a result that may lack commits from before the target; otherwise the request or its job fails"}
                node: {type: string, description: "the next primary; by default the present one, if it is online"}
      responses:
        "200": {description: success, content: {application/json: {schema: {$ref: "#/components/schemas/BackupJobs"}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/groups/{group}/upgrade:
    parameters: [{$ref: "#/components/parameters/group"}]
    post:
      summary: Start a major upgrade of PostgreSQL; `/v1/backup` shows the job, also if backups are not set up
      x-role: admin
      requestBody:
        content:
          application/json:
            schema:
              type: object
              properties:
                expect: {$ref: "#/components/schemas/Expect"}
                to: {type: integer, description: the new major version}
                check: {type: boolean, description: the job only checks every node}
      responses:
        "200": {description: success, content: {application/json: {schema: {$ref: "#/components/schemas/BackupJobs"}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/groups/{group}/verify:
    parameters: [{$ref: "#/components/parameters/group"}]
    post:
      summary: Start or schedule a verification; the group's member `verify` shows its progress and result
      x-role: operate
      requestBody:
        content:
          application/json:
            schema: {type: object, properties: {at: {type: integer, description: ms since 1970}, rate: {type: string, description: "per second, such as 50MB, or none"}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, id], properties: {version: {type: integer}, id: {type: integer}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/groups/{group}/reinit:
    parameters: [{$ref: "#/components/parameters/group"}]
    post:
      summary: Reinitialize a replica from a new base backup
      x-role: operate
      requestBody:
        content:
          application/json:
            schema: {type: object, required: [node], properties: {expect: {$ref: "#/components/schemas/Expect"}, node: {type: string}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, text], properties: {version: {type: integer}, text: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/groups/{group}/tag:
    parameters: [{$ref: "#/components/parameters/group"}]
    post:
      summary: Set an instance tag
      x-role: operate
      requestBody:
        content:
          application/json:
            schema: {type: object, required: [node, key, value], properties: {node: {type: string}, key: {type: string}, value: {type: string}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, text], properties: {version: {type: integer}, text: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/groups/{group}/policy:
    parameters: [{$ref: "#/components/parameters/group"}]
    post:
      summary: Set a group policy
      x-role: admin
      requestBody:
        content:
          application/json:
            schema: {type: object, required: [key, value], properties: {key: {type: string}, value: {type: string}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, text], properties: {version: {type: integer}, text: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/groups/{group}/config:
    parameters: [{$ref: "#/components/parameters/group"}]
    get:
      summary: Get the group configuration
      x-role: operate
      parameters:
        - {name: to, in: query, schema: {type: integer}, description: version}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, group, number, config], properties: {version: {type: integer}, group: {type: string}, number: {type: integer}, config: {type: object}}}
        default: {$ref: "#/components/responses/Error"}
    post:
      summary: Change the group configuration
      description: Give base and config, or set with NAME=VALUE items. check only validates. tried_on in the response names a node that validated the change.
      x-role: admin
      requestBody:
        content:
          application/json:
            schema: {type: object, properties: {base: {type: integer}, config: {type: object}, set: {type: array, items: {type: string}}, check: {type: boolean}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, group, number, changes, text], properties: {version: {type: integer}, group: {type: string}, number: {type: integer}, changes: {type: array}, restart_for: {type: string, description: "the changed settings that only a restart applies, separated by commas; absent if that is unknown"}, text: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/groups/{group}/rollback:
    parameters: [{$ref: "#/components/parameters/group"}]
    post:
      summary: Roll the group configuration back to an earlier version
      x-role: admin
      requestBody:
        content:
          application/json:
            schema: {type: object, required: [to], properties: {to: {type: integer, description: 0 is the empty configuration}}}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, group, number, changes, text], properties: {version: {type: integer}, group: {type: string}, number: {type: integer}, changes: {type: array}, text: {type: string}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/groups/{group}/history:
    parameters: [{$ref: "#/components/parameters/group"}]
    get:
      summary: List the versions of the group configuration
      x-role: read
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, group, versions], properties: {version: {type: integer}, group: {type: string}, versions: {type: array}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/groups/{group}/operations:
    parameters: [{$ref: "#/components/parameters/group"}]
    get:
      summary: List failovers, switchovers and restarts with their phases, oldest first
      x-role: read
      parameters:
        - {name: id, in: query, schema: {type: integer}, description: only this operation}
        - {name: limit, in: query, schema: {type: integer}, description: maximum number of operations; the latest are returned}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, operations], properties: {version: {type: integer}, operations: {type: array, items: {$ref: "#/components/schemas/Operation"}}}}
        default: {$ref: "#/components/responses/Error"}
  /v1/groups/{group}/diff:
    parameters: [{$ref: "#/components/parameters/group"}]
    get:
      summary: Compare two versions of the group configuration
      x-role: operate
      parameters:
        - {name: from, in: query, schema: {type: integer}, description: version}
        - {name: to, in: query, schema: {type: integer}, description: version}
      responses:
        "200":
          description: success
          content:
            application/json:
              schema: {type: object, required: [version, group, changes], properties: {version: {type: integer}, group: {type: string}, changes: {type: array}}}
        default: {$ref: "#/components/responses/Error"}
components:
  securitySchemes:
    certificate: {type: mutualTLS}
    token: {type: http, scheme: bearer}
  parameters:
    group: {name: group, in: path, required: true, schema: {type: string}}
    node: {name: node, in: path, required: true, schema: {type: string}}
  responses:
    "Yes": {description: the check passed, content: {application/json: {schema: {$ref: "#/components/schemas/Health"}}}}
    "No": {description: the check failed; message gives the reason, content: {application/json: {schema: {$ref: "#/components/schemas/Health"}}}}
    Error: {description: the request had no effect unless error is ambiguous or timeout, content: {application/json: {schema: {$ref: "#/components/schemas/Error"}}}}
  schemas:
    BackupSettings:
      type: object
      properties: {keep: {type: string}, interval: {type: string}, log_interval: {type: string}, drill_interval: {type: string}, stall_limit: {type: string}, time: {type: string}, drill_time: {type: string}, keep_weekly: {type: string}, keep_monthly: {type: string}}
    UnconfirmedPorts:
      type: array
      description: the ports that have not confirmed a revocation
      items: {type: object, required: [node, port], properties: {node: {type: string}, port: {type: integer}}}
    RestoreTarget:
      type: object
      description: at most one of time, backup, point, position and undo; none for the latest state. base names the backup to start from.
      properties: {time: {type: integer, description: ms since 1970}, backup: {type: string}, point: {type: string, description: "a restore point; the job shows its backup"}, position: {type: string}, undo: {type: boolean}, base: {type: string}}
    RestorePoint:
      type: object
      required: [name, id, state, at, problem, backups]
      properties:
        name: {type: string}
        id: {type: string, description: each attempt has another}
        state: {type: string, enum: [creating, complete, incomplete, damaged]}
        at: {type: integer, description: "the time of the store's backup, or of the beginning if there is none; ms since 1970"}
        problem: {type: string, description: "why it is incomplete or damaged, or what may keep a complete one from being restored now"}
        backups: {type: array, items: {type: object, properties: {group: {type: string, description: empty for the store}, backup: {type: string}}}}
    BackupJobs:
      type: object
      properties:
        version: {type: integer}
        jobs: {type: array, items: {type: object, properties: {group: {type: string, description: empty for the store}, id: {type: integer}}}}
    StoreTarget:
      type: object
      required: [target]
      properties:
        target:
          type: object
          description: exactly one member
          properties: {time: {type: integer, description: ms since 1970}, backup: {type: string}, point: {type: string, description: a restore point}, undo: {type: boolean}}
        check: {type: boolean, description: only validate the request}
        force: {type: boolean, description: restore to a time although the backups had not kept up until then}
    BackupJob:
      type: object
      properties:
        kind: {type: string, enum: [backup, drill, restore, export, upgrade]}
        to: {type: integer, description: the new major version of an upgrade}
        check: {type: boolean, description: the upgrade is only checked}
        outage_ms: {type: integer, description: the estimated outage of an upgrade}
        needed_bytes: {type: integer, description: the free space that an upgrade needs on the primary's node}
        forced: {type: boolean, description: the restore was requested with `force`}
        kept_on: {type: string, description: the node whose old data a restore has used instead of a backup}
        nodes:
          type: array
          description: the nodes that are still working, if the job uses several
          items: {type: object, properties: {node: {type: string}, phase: {type: string}, bytes: {type: integer}, total_bytes: {type: integer}}}
        result: {type: string, enum: [ok, failed, cancelled, skipped]}
        target: {$ref: "#/components/schemas/RestoreTarget"}
        id: {type: integer}
        started_at: {type: integer}
        ended_at: {type: integer}
        reached_at: {type: integer, description: commit_at or else the end of the base backup}
        commit_at: {type: integer, description: the last commit that was replayed}
        earlier_error: {type: string, description: Of a cancelled or skipped job. The failure before it still stands.}
        attempts: {type: integer, description: of a restore of the store}
        undo_backup: {type: string, description: the backup of the data that a restore of the store replaces}
        restore_ms: {type: integer}
        bytes: {type: integer}
        total_bytes: {type: integer}
        phase: {type: string}
        error: {type: string}
        backup: {type: string}
        source: {type: string}
        scheduled: {type: boolean}
        switched: {type: boolean}
        stalled: {type: boolean, description: it failed for lack of progress}
        no_space: {type: boolean}
        point: {type: string, description: the restore point that a backup is taken for}
        point_id: {type: string}
        check_ms: {type: integer, description: the part of a base backup's duration that its check took}
    BaseBackup:
      type: object
      properties:
        name: {type: string}
        at: {type: integer}
        history: {type: integer}
        bytes: {type: integer}
        added_bytes: {type: integer}
        checked: {type: boolean, description: its pages were read back from the repository and passed their check}
        version: {type: integer, description: "of its data, such as the major version of PostgreSQL"}
        obstacle: {type: string, description: "what a node lacks, if no online node has the space and the programs to restore it"}
        fault: {type: string, description: why it is not restorable}
        in_doubt: {type: boolean, description: "It was stored after an interrupted prune, and the repository has not been checked since."}
        abandoned: {type: boolean, description: The backup has commits that a failover lost. It is restored only by name.}
        weekly: {type: boolean, description: The backup is kept for its week.}
        monthly: {type: boolean, description: The backup is kept for its month.}
        point: {type: string, description: The backup is kept for this restore point.}
    Backups:
      type: object
      properties:
        name: {type: string}
        listed: {type: boolean, description: false until the repository has been read}
        problem: {type: string}
        checked_at: {type: integer, description: the time of the newest checked backup}
        ranges:
          type: array
          items:
            type: object
            properties:
              history: {type: integer}
              from: {type: integer}
              to: {type: integer}
              obstacle: {type: string, description: "why the range does not count as restorable: one of its base backups has an obstacle, none has passed its check, or a prune was interrupted"}
        backups: {type: array, items: {$ref: "#/components/schemas/BaseBackup"}}
        refuted: {type: array, description: backups that have failed a check, items: {$ref: "#/components/schemas/BaseBackup"}}
        running: {$ref: "#/components/schemas/BackupJob"}
        last:
          type: object
          properties:
            backup: {$ref: "#/components/schemas/BackupJob"}
            drill: {$ref: "#/components/schemas/BackupJob"}
            export: {$ref: "#/components/schemas/BackupJob"}
            restore: {$ref: "#/components/schemas/BackupJob"}
    Repository:
      type: object
      properties:
        version: {type: integer}
        repository: {type: string}
        mode: {type: string, enum: [none, "on", stopped, read_only]}
        password_change:
          type: object
          description: present until a change of the password has finished
          properties: {phase: {type: string, enum: [adding, removing]}, error: {type: string}}
        settings: {$ref: "#/components/schemas/BackupSettings"}
        store: {$ref: "#/components/schemas/Backups"}
        groups: {type: array, items: {$ref: "#/components/schemas/Backups"}}
    Verification:
      type: object
      properties:
        id: {type: integer}
        result: {type: string, enum: [ok, failed, incomplete, cancelled]}
        started_at: {type: integer}
        ended_at: {type: integer}
        age_s: {type: integer}
        nodes: {type: array, items: {type: string}}
        table: {type: string, description: the one that is being read}
        tables: {type: integer}
        rows: {type: integer}
        bytes: {type: integer}
        total_bytes: {type: integer, description: an estimate}
        omitted: {type: integer, description: findings beyond those listed}
        findings:
          type: array
          items: {type: object, properties: {node: {type: string}, table: {type: string}, kind: {type: string, enum: [different, damaged, unchecked, note]}, text: {type: string}}}
    Health:
      type: object
      required: [ok, node, message]
      properties:
        ok: {type: boolean}
        node: {type: string}
        message: {type: string}
    Expect:
      type: object
      description: >-
        The state that the request was decided on. Each group or node is listed by its name, with any members that it has in the Status. If one
        differs, or the group or node is missing, the request has no effect and gets status 412. An unknown member gets status 400.
      properties:
        groups: {type: object, additionalProperties: {type: object}}
        nodes: {type: object, additionalProperties: {type: object}}
      example: {groups: {main: {primary: n1, epoch: 3}}, nodes: {n2: {state: online}}}
    Error:
      type: object
      required: [error, message]
      properties:
        error: {type: string, description: "a machine-readable code"}
        message: {type: string}
        hint: {type: string, description: a suggested fix}
        message_id: {type: string}
        message_args: {type: object}
        request: {type: string, description: "the X-Request-Id, also in the logs"}
        operation: {type: integer}
    Status:
      type: object
      required: [version, cluster, quorum, leader, generation, nodes, vips, groups, health, store, alerts]
      properties:
        health: {$ref: "#/components/schemas/Verdict"}
        store: {type: object, required: [health], properties: {health: {$ref: "#/components/schemas/Verdict"}}}
        alerts: {type: array, items: {$ref: "#/components/schemas/Alert"}, description: "up to 100 firing alerts, critical ones first; refreshed every 2 s"}
        version: {type: integer}
        cluster: {type: string}
        quorum: {type: boolean}
        leader: {type: string}
        backup_mode: {type: string, enum: [none, "on", stopped, read_only], description: "none: backups were never set up; read_only: after a rebuild. Absent without a leader."}
        next_leader: {type: string, description: "present while the leadership is following a switchover or failover to this node"}
        generation: {type: integer}
        nodes: {type: array, items: {$ref: "#/components/schemas/Node"}}
        vips: {type: array, items: {$ref: "#/components/schemas/Vip"}}
        groups: {type: array, items: {$ref: "#/components/schemas/Group"}}
    OwnView:
      type: object
      description: an Error; if seen_by is present, also a Status without a quorum or a leader
      required: [error, message]
      properties:
        error: {type: string}
        message: {type: string}
        hint: {type: string}
        request: {type: string}
        seen_by: {type: string, description: "the responding node; information on unreachable nodes and on groups may be stale"}
        unknown:
          type: object
          description: the groups and VIPs that exist, but whose state this node cannot read
          properties:
            groups: {type: array, items: {type: string}}
            vips: {type: array, items: {type: object, properties: {address: {type: string}, owner: {type: string}}}}
        health: {$ref: "#/components/schemas/Verdict"}
        quorum: {type: boolean}
        leader: {type: string}
        nodes: {type: array, items: {$ref: "#/components/schemas/Node"}}
        vips: {type: array, items: {$ref: "#/components/schemas/Vip"}}
        groups: {type: array, items: {$ref: "#/components/schemas/Group"}}
    Verdict:
      type: object
      description: the health status (docs/concepts.md#health)
      required: [status, reasons]
      properties:
        status: {type: string, enum: [ok, degraded, down]}
        failures_tolerated: {type: integer, description: "further host failures after which clients are served again without an operator; absent for a node"}
        reasons:
          type: array
          description: most severe first
          items:
            type: object
            required: [code, status, group, node, text]
            properties:
              code: {type: string, description: "a stable code, listed in docs/metrics.md#health-reasons; later versions may add codes"}
              status: {type: string, enum: [ok, degraded, down], description: "the effect on this object; a reason with ok is for information only"}
              group: {type: string, description: empty if the reason is not about one group}
              node: {type: string, description: empty if the reason is not about one node}
              text: {type: string}
    Node:
      type: object
      required: [name, role, state, address, maintenance]
      properties:
        name: {type: string}
        role: {type: string, enum: [voter, standby, arbiter], description: "standby is a non-voter"}
        state: {type: string, enum: [online, offline]}
        relayed: {type: boolean, description: "It is online, but the leader reaches it only through another node"}
        address: {type: string}
        maintenance: {type: boolean}
        shutdown:
          type: object
          description: Whether the host may go down. /v1/nodes has it for every node, and /v1/status for those in maintenance. A leader of release 0.5.0 omits it.
          required: [ready, refusal, outage, pending]
          properties:
            ready: {type: boolean, description: "The node is in maintenance, and refusal and pending are empty"}
            refusal: {type: string, description: "Why the cluster could not serve without the host now; empty if it could"}
            outage: {type: string, description: "What stops with the host even while the cluster is healthy; empty if nothing does"}
            pending: {type: string, description: "The roles that maintenance has yet to move away; empty if there are none"}
        store: {type: string, description: "Why the node's store is not a normal member (for example down, lagging, restored or diverged); empty if it is"}
        store_state: {type: string, description: "ok, starting, down, unresponsive, no_leader, lagging, rolled_back, damaged, corrupt, disputed, disk_full, disk_error, diverged, peer_diverged, peer_cloned or unknown"}
        catalog:
          type: object
          properties:
            applied: {type: boolean, description: "The node has carried out the latest change of groups and VIPs, as far as its files permit"}
            conflict: {type: string, description: "Where the node's files disagree with the cluster's groups and VIPs, and the remedy; empty if they agree"}
        health: {$ref: "#/components/schemas/Verdict"}
        leader: {type: boolean}
        heartbeat_age_ms: {type: integer}
        failure_domain: {type: string}
        leaving: {type: boolean}
        reason: {type: string}
        release: {type: string, description: "The version of mha4rdb, such as 0.5.0; <0.5.0 for an older one, which is ignored, and empty if the leader has had no heartbeat"}
    Downgrade:
      type: object
      required: [release, possible, reason]
      properties:
        release: {type: string, description: "The previous release, to which the nodes can return"}
        possible: {type: boolean}
        reason: {type: string, description: What prevents it; empty if it is possible}
    Vip:
      type: object
      required: [address, owner, holder]
      properties:
        address: {type: string}
        owner: {type: string}
        holder: {type: string, description: "the node that holds the lease and can serve the address; empty if there is none"}
        state: {type: string, enum: [reachable, unverified, suspect, unheld, faulty, closed, unreachable]}
        reached_by: {type: array, items: {type: string}, description: other nodes that reach the port through this address}
        missed_by: {type: array, items: {type: string}, description: other nodes that do not}
        untracked_connections: {type: integer, description: "client connections beyond the limit of 16384, which would not be reset if the holder failed"}
        health: {$ref: "#/components/schemas/Verdict"}
    Group:
      type: object
      required: [name, engine, state, reason, epoch, primary, lease, durability, paused, operation, instances, planned, blocked, config]
      properties:
        name: {type: string}
        engine: {type: string}
        state: {type: string}
        reason: {type: string}
        message_id: {type: string}
        message_args: {type: object}
        epoch: {type: integer}
        primary: {type: string}
        lease: {type: string, description: "the primary's node while it holds the group's lease"}
        durability: {type: string, enum: [sync, async]}
        sync_count: {type: integer, description: "number of replicas that must confirm a commit, if that many are available; 0 means asynchronous"}
        sync_majority: {type: boolean, description: "sync_count is adjusted so that a majority of the instances has each commit"}
        replication_auth: {type: string, enum: ["off", preferred, required], description: whether servers need a certificate to replicate}
        failover_delay: {type: string, description: "how long an unreachable or stalled instance keeps its roles, such as 10s, or none"}
        drain_limit: {type: string, description: "how long a switchover waits for open transactions, such as 2s, or none"}
        replica_reads: {type: string, enum: ["off", "on"], description: whether every replica admits clients from any host}
        backup: {$ref: "#/components/schemas/Backups"}
        verify_interval: {type: string, description: "such as 7d, or none"}
        disposable: {type: string, enum: [none, tables, slots, all], description: what a switchover or restart may discard}
        unreplicated: {type: string, description: "the unlogged tables and replication slots that only the primary has, or empty"}
        verify_rate: {type: string, description: "per second, such as 50MB, or none"}
        verify:
          type: object
          properties:
            last: {$ref: "#/components/schemas/Verification"}
            running: {$ref: "#/components/schemas/Verification"}
            scheduled_at: {type: integer, description: "ms since 1970; 0: none"}
            ok_at: {type: integer, description: "when a verification last succeeded; 0: never"}
            failed_nodes: {type: array, items: {type: string}, description: not reinitialized or verified since they failed}
        read_lag_limit: {type: string, description: "how far the holder of the read-only VIPs may be behind, such as 10s"}
        read_fallback: {type: string, enum: [none, primary], description: who holds the read-only VIPs while no replica can}
        forced_failover:
          type: object
          description: what a forced failover would do now, by the last reported positions
          properties:
            choice: {type: string, description: the node that it would promote; empty if there is none}
            not_compared: {type: array, items: {type: string}, description: nodes that are unreachable or whose position is not final}
            candidates:
              type: array
              items:
                type: object
                properties:
                  node: {type: string}
                  loss: {type: integer, nullable: true, description: the least that would be lost in bytes or transactions}
                  ahead: {type: array, items: {type: string}, description: reachable nodes that have more}
        long_transactions:
          type: array
          description: the oldest transactions on the primary that have been open for longer than drain_limit
          items: {type: object, properties: {session: {type: string}, seconds: {type: integer}}}
        on_standby_loss: {type: string, enum: [degrade, block], description: "what happens to commits while there is no synchronous replica; if the policy is auto, the value in effect"}
        confirming_replicas: {type: array, items: {type: string}, description: "the replicas that could confirm commits now; with block, commits wait when the last one stops"}
        standby_loss_auto: {type: boolean, description: "the policy on_standby_loss is auto: block once two replicas have been synchronous, and degrade before"}
        paused: {type: boolean}
        operation: {type: object, nullable: true}
        instances: {type: array, items: {$ref: "#/components/schemas/Instance"}}
        planned: {type: string}
        blocked: {type: string}
        config: {type: integer}
        health: {$ref: "#/components/schemas/Verdict"}
    Instance:
      type: object
      required: [node, role, state, position, lag_bytes, sync, error, upstream, tags]
      properties:
        node: {type: string}
        role: {type: string, enum: [primary, replica, down]}
        state: {type: string}
        position: {type: string}
        lag_bytes: {type: integer, nullable: true}
        server_version: {type: string, description: "of the running server; empty if unknown, and on openGauss and Vastbase"}
        disks:
          type: array
          description: The file systems of a running server, first that of its WAL or binary logs
          items: {type: object, required: [path, free_bytes, total_bytes], properties: {path: {type: string, description: the mount point}, free_bytes: {type: integer}, total_bytes: {type: integer}}}
        certificate_expires_ms: {type: integer, nullable: true, description: "of the certificate that the server presents; null if that is the cluster's, or unknown"}
        apply_delay_seconds: {type: integer, description: "how long the oldest received change has waited to be applied"}
        fitness:
          type: object
          nullable: true
          description: Whether this replica could take over now. null unless it is a running replica.
          required: [fit, checked, reasons]
          properties:
            fit: {type: boolean}
            checked: {type: boolean, description: "its port and all its databases have been checked since the server started"}
            reasons:
              type: array
              items:
                type: object
                required: [code, text]
                properties:
                  code: {type: string, enum: [history, watchdog, port, database, damage, verify, replication, unconfirmed, file, slot, apply_delay]}
                  text: {type: string}
        sync:
          type: boolean
          description: The replica is streaming, and the primary's commits wait for it. While there is no primary, it is one that a failover relies on.
        error: {type: string}
        upstream: {type: string}
        tags: {type: string}
        sessions: {type: integer, nullable: true, description: "client connections; null if unknown"}
        commits: {type: integer, nullable: true, description: "a counter that may restart with the server; null if unknown"}
        reinit:
          type: object
          properties:
            count: {type: integer, description: reinitializations that have succeeded or failed since mha-dbd started}
            error: {type: string, description: "why the last one failed; empty if it succeeded"}
        progressing: {type: boolean, description: "a recovery, checkpoint, shutdown, rewind or copy has advanced within the last minute"}
        copy:
          type: object
          nullable: true
          description: progress of the base backup that initializes this instance
          properties: {bytes: {type: integer}, total_bytes: {type: integer, nullable: true, description: "an estimate; null if unknown"}}
    Operation:
      type: object
      required: [id, group, kind, from, to, result, reason, started_ms, ended_ms, trace, phases]
      properties:
        id: {type: integer}
        group: {type: string}
        kind: {type: string}
        from: {type: string}
        to: {type: string}
        result: {type: string, description: "ok or failed; empty while in progress"}
        reason: {type: string}
        message_id: {type: string}
        message_args: {type: object}
        started_ms: {type: integer}
        ended_ms: {type: integer}
        trace: {type: string}
        phases: {type: array, items: {type: object, required: [phase, started_ms, ended_ms, reason]}}
    Alert:
      type: object
      required: [id, rule, labels, severity, value, state, started_ms, ended_ms, acked_by]
      properties:
        id: {type: integer}
        rule: {type: string}
        labels: {type: string}
        severity: {type: string, enum: [info, warning, critical]}
        value: {type: number}
        state: {type: string, enum: [firing, over]}
        text: {type: string, description: "Its cause when it began; empty if release 0.4.1 or earlier raised it"}
    Event:
      type: object
      required: [id, at, generation, group, epoch, rule, severity, text]
      properties:
        id: {type: integer}
        at: {type: string}
        generation: {type: integer}
        group: {type: string}
        epoch: {type: integer}
        rule: {type: integer}
        message_id: {type: string}
        message_args: {type: object}
        severity: {type: string, enum: [info, warning, critical]}
        text: {type: string}
    Request:
      type: object
      required: [id, at, who, from, request, action, detail, status, result, operation, took_ms]
      properties:
        id: {type: integer}
        at: {type: string}
        who: {type: string}
        from: {type: string}
        request: {type: string}
        action: {type: string}
        detail: {type: object}
        status: {type: integer, description: "0 if the outcome is unknown because the leader changed"}
        result: {type: string}
        operation: {type: integer}
        took_ms: {type: integer}
    Token:
      type: object
      required: [name, role, created_at, created_by, expires_at]
      properties:
        name: {type: string}
        role: {type: string}
        created_at: {type: string}
        created_by: {type: string}
        expires_at: {type: string}
