# Node 1 of three on one machine: kvd --config n1.yaml. Its data goes into the current directory.
# Once all three run: kvctl cluster init 127.0.0.1:7101 127.0.0.1:7102 127.0.0.1:7103
node: {name: n1, data_dir: kvd-n1}
listen: {client: "127.0.0.1:7001", peer: "127.0.0.1:7101", http: "127.0.0.1:7201"}
