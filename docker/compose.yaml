# Five raftnodes to play with, without the suite. From the repository's root:
#
#   make build
#   docker-compose -f docker/compose.yaml up --build
#   curl -s http://127.0.0.1:4101/raft/status
#
# Node n<i> answers on 127.0.0.1:410<i>. `down --volumes` takes everything away.
version: "3.8"

x-node: &node
  image: coup/raftnode:compose
  build:
    context: ../bin
    dockerfile: ../docker/Dockerfile
  environment: {RAFTNODE_INSECURE: "true"} # only this machine and the nodes reach their network
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges"]

services:
  n1:
    <<: *node
    command: [--id, n1, --peers, &peers "n1=10.77.200.11,n2=10.77.200.12,n3=10.77.200.13,n4=10.77.200.14,n5=10.77.200.15", --data, /data, --bootstrap]
    ports: ["127.0.0.1:4101:4100"]
    networks: {raft: {ipv4_address: 10.77.200.11}}
  n2:
    <<: *node
    command: [--id, n2, --peers, *peers, --data, /data, --bootstrap]
    ports: ["127.0.0.1:4102:4100"]
    networks: {raft: {ipv4_address: 10.77.200.12}}
  n3:
    <<: *node
    command: [--id, n3, --peers, *peers, --data, /data, --bootstrap]
    ports: ["127.0.0.1:4103:4100"]
    networks: {raft: {ipv4_address: 10.77.200.13}}
  n4:
    <<: *node
    command: [--id, n4, --peers, *peers, --data, /data, --bootstrap]
    ports: ["127.0.0.1:4104:4100"]
    networks: {raft: {ipv4_address: 10.77.200.14}}
  n5:
    <<: *node
    command: [--id, n5, --peers, *peers, --data, /data, --bootstrap]
    ports: ["127.0.0.1:4105:4100"]
    networks: {raft: {ipv4_address: 10.77.200.15}}

networks:
  raft:
    ipam:
      config:
        - subnet: 10.77.200.0/24
