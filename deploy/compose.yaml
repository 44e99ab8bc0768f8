# Three nodes on one machine: docker compose -f deploy/compose.yaml up. Their data outlives them; for the way back begin with "down --volumes".
# --bootstrap has no effect once there is data, but put --join in its place before a disk may get lost.
x-node: &node
  image: coup/raftnode # make image builds it
  restart: unless-stopped

services:
  n1:
    <<: *node
    environment: &settings
      RAFTNODE_ID: n1
      RAFTNODE_PEERS: n1=n1,n2=n2,n3=n3
      RAFTNODE_DATA: /data
      RAFTNODE_BOOTSTRAP: "true"
      RAFTNODE_INSECURE: "true" # only this machine and the project's containers reach the nodes
      RAFTNODE_LISTEN_HTTP: 0.0.0.0:4100 # so that commands in the container find the node at localhost
    volumes: ["n1:/data"]
    ports: ["127.0.0.1:4101:4100"]
  n2:
    <<: *node
    environment: {<<: *settings, RAFTNODE_ID: n2}
    volumes: ["n2:/data"]
    ports: ["127.0.0.1:4102:4100"]
  n3:
    <<: *node
    environment: {<<: *settings, RAFTNODE_ID: n3}
    volumes: ["n3:/data"]
    ports: ["127.0.0.1:4103:4100"]

volumes: {n1: {}, n2: {}, n3: {}}
