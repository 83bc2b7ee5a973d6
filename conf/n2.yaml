# Node 2 of three on one machine: kvd --config n2.yaml. Its data goes into the current directory.
# Once all three run: kvctl cluster init 127.0.0.1:7101 127.0.0.1:7102 127.0.0.1:7103
node: {name: n2, data_dir: kvd-n2}
listen: {client: "127.0.0.1:7002", peer: "127.0.0.1:7102", http: "127.0.0.1:7202"}
