# Node 3 of three on one machine: kvd --config n3.yaml. Its data goes into the current directory.
# Once all three run: kvctl cluster init 127.0.0.1:7101 127.0.0.1:7102 127.0.0.1:7103
node: {name: n3, data_dir: kvd-n3}
listen: {client: "127.0.0.1:7003", peer: "127.0.0.1:7103", http: "127.0.0.1:7203"}
