"""Creates Placement's schema in the database that libpq's variables name, sends requests to its API in this process, and prints the answers."""
import json
import uuid

import webob
from oslo_config import cfg
from placement import conf, db_api, deploy
from placement.db.sqlalchemy import migration

CONF = cfg.ConfigOpts()
conf.register_opts(CONF)
CONF.set_override("connection", "postgresql://", "placement_database")
CONF.set_override("auth_strategy", "noauth2", "api")
CONF([], default_config_files=[])
db_api.configure(CONF)
migration.upgrade("head")
APPLICATION = deploy.loadapp(CONF)
HOSTS, GUESTS = ([str(uuid.UUID(int=base + i)) for i in range(3)] for base in (100, 200))


def ordered(value):
    if isinstance(value, dict):
        return {key: ordered(each) for key, each in sorted(value.items()) if key != "request_id"}
    return sorted(map(ordered, value), key=str) if isinstance(value, list) else value


def send(method, path, **body):
    request = webob.Request.blank(path, method=method, headers={"X-Auth-Token": "admin", "OpenStack-API-Version": "placement 1.36",
                                                                "Accept": "application/json", "Content-Type": "application/json"})
    if body:
        request.json = body
    response = request.get_response(APPLICATION)
    print(response.status_code, method, path, json.dumps(ordered(response.json)) if response.body else "")


for number, host in enumerate(HOSTS):
    send("POST", "/resource_providers", name=f"host{number}", uuid=host)
    send("PUT", f"/resource_providers/{host}/inventories", resource_provider_generation=0,
         inventories={"VCPU": {"total": 4 << number, "allocation_ratio": 1.5}, "MEMORY_MB": {"total": 8192, "reserved": 512}})
send("POST", "/resource_providers", name="host0")
send("POST", "/resource_providers", name="other", uuid=HOSTS[0])
for _ in range(2):
    send("PUT", "/traits/CUSTOM_FAST")
    send("POST", "/resource_classes", name="CUSTOM_CARD")
send("PUT", f"/resource_providers/{HOSTS[1]}/traits", resource_provider_generation=1, traits=["CUSTOM_FAST"])
for guest in GUESTS:
    send("PUT", f"/allocations/{guest}", allocations={HOSTS[0]: {"resources": {"VCPU": 3, "MEMORY_MB": 1024}}}, consumer_generation=None,
         project_id="project", user_id="user")
for query in "VCPU:1", "VCPU:13,MEMORY_MB:7680", "VCPU:1&required=CUSTOM_FAST", "VCPU:1&required=!CUSTOM_FAST":
    send("GET", "/allocation_candidates?resources=" + query)
send("GET", "/usages?project_id=project")
send("DELETE", f"/resource_providers/{HOSTS[0]}")
send("DELETE", f"/allocations/{GUESTS[0]}")
send("GET", f"/resource_providers/{HOSTS[0]}/usages")
