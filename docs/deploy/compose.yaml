# Three nodes on one machine, with HTTP on its ports 8001 to 8003: see docs/deploying.md.
# docker build -f docs/deploy/Dockerfile -t cairn .
# docker compose -f docs/deploy/compose.yaml up -d
name: cairn

x-node: &node
  image: cairn
  pull_policy: never
  restart: unless-stopped
  stop_grace_period: 45s
  read_only: true
  tmpfs: ["/tmp:mode=1777"]   # for large imports and exports
  cap_drop: [ALL]
  environment:
    CAIRN_CLUSTER: 1=cairn1:9001,2=cairn2:9001,3=cairn3:9001
    CAIRN_MEMORY: 256MiB
    CAIRN_INSECURE: "true"    # no TLS and no access control, so the ports are published only on loopback

services:
  cairn1:
    <<: *node
    container_name: cairn1
    command: --id 1 --peer cairn1:9001 --client cairn1:7001
    ports: ["127.0.0.1:8001:8001"]
    volumes: ["cairn1:/var/lib/cairn"]
  cairn2:
    <<: *node
    container_name: cairn2
    command: --id 2 --peer cairn2:9001 --client cairn2:7001
    ports: ["127.0.0.1:8002:8001"]
    volumes: ["cairn2:/var/lib/cairn"]
  cairn3:
    <<: *node
    container_name: cairn3
    command: --id 3 --peer cairn3:9001 --client cairn3:7001
    ports: ["127.0.0.1:8003:8001"]
    volumes: ["cairn3:/var/lib/cairn"]

volumes:
  cairn1: {name: cairn1}
  cairn2: {name: cairn2}
  cairn3: {name: cairn3}
