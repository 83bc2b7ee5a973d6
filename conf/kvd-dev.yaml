# A test node that listens on free ports: kvd --config conf/kvd-dev.yaml --dev
node: {name: dev, data_dir: kvd-dev-data}          # without data_dir, --dev uses a temporary directory
listen: {client: "127.0.0.1:0", peer: "127.0.0.1:0", http: "127.0.0.1:0"} # the real ports are in data_dir/addresses
log: {level: debug}
