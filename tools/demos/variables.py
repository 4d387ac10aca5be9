"""Keeps the settings of a real cluster from the nodes of demos, tests and benchmarks.

The list is that of is_deployment_variable() in tools/lib/settings/environment.h.
"""

import os

NAMES = """
CONFIG ID DATA_DIR FALLBACK_DATA_DIR CREATE_IF_MISSING HTTP CLIENT ETCD ETCD_ADVERTISE PEER
CLUSTER ZONE INSECURE REQUIRE_CLIENT_CERT EXEMPT_ADDRESSES ADMIN_TOKEN_TO DRAIN_TIME
TRACE_SAMPLE ENDPOINTS TOKEN TOKEN_FILE CA CERT CERT_KEY
""".split()
FAMILIES = ("LEADER_", "TLS_", "PEER_TLS_", "ALLOW_", "OTLP_", "AUDIT_", "BACKUP_")


def drop_deployment_variables() -> None:
    """Removes them from this process, and so from every node and client that it starts."""
    os.environ.pop("NOTIFY_SOCKET", None)
    for name in list(os.environ):
        program, _, setting = name.partition("_")
        if program == "CAIRN" and (setting in NAMES or setting.startswith(FAMILIES)):
            del os.environ[name]
