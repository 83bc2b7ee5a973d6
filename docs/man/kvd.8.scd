kvd(8) "" "kvd"

# NAME

kvd - node of a replicated key-value store

# SYNOPSIS

*kvd* [*--config* _FILE_] [*--check-config*] [*--moved*]

*kvd* *--dev* [*--config* _FILE_]

*kvd* *--config* _FILE_ *--encrypt* | *--decrypt* | *--rotate-key* _OLD_KEY_FILE_

*kvd* *--read-backup* _DIR_... [*--fences* | *--catalog* | *--all* | *--collections* | *--restorable*] [*--yes*] [*--encryption-key-file* _LIST_]

*kvd* *--salvage* _DATA_DIR_ _BACKUP_DIR_ [*--encryption-key-file* _FILE_]

# DESCRIPTION

kvd runs one node of a replicated key-value store. It stays in the foreground and logs to standard error. A new node waits until
you form a cluster with it (*kvctl cluster init*) or add it to one (*kvctl node add*). To recover from a permanent
loss of quorum, use *kvctl unsafe recover*.

Every key has an environment variable, such as *KVD_NODE_DATA_DIR*. With that one set, no file is needed.

# OPTIONS

*-c*, *--config* _FILE_
	Read the configuration from _FILE_. See *kvd.yaml*(5).

*--check-config*
	Check the configuration and exit with 0 if it is valid, or 2 if not. Problems with the certificates, token, directories or addresses
	on this machine are reported but do not make it invalid.

*--dev*
	Run a one-node cluster. Without a *node.data_dir*, it uses a temporary directory,
	which is removed on exit.

*--moved*
	Confirm that the node's peer address has changed. The node notifies the others.

*--yes*
	With *--read-backup*, proceed although data may be missing.

*--read-backup*
	Merge the nodes' backups in _DIR_... and print the values in the format of *kvctl load*. *kvctl backup restore* does both
	steps. Exit with 10 if a file is damaged. Exit with 11 if the backups lack a quorum of some partition, so that acknowledged
	writes may be missing; *--yes* prints the remaining data.

*--fences*
	With *--read-backup*, also print fencing tokens, which a restore needs. A deleted or expired key that has a token is
	printed as a tombstone.

*--catalog*
	With *--read-backup*, print the named buckets, roles and users as JSON lines instead of the values. The output includes
	password hashes.

*--all*
	With *--read-backup*, print the settings, catalog, fencing tokens and values, for *kvctl backup restore*.

*--pieces* _BITS_
	With *--all*, divide the keys into one piece for each digit, and print those with a 1.

*--no-expiry*
	With *--read-backup*, print the values that were alive when the backup was made, without their TTLs.

*--collections*
	With *--read-backup*, print no values, and only report the large collections that lack pages.

*--restorable*
	Like *--collections*, and also report why a restore would refuse the directories. *kvctl backup verify* uses it.

*--time-shift* _MS_
	With *--read-backup*, judge expiry by this machine's clock plus _MS_ milliseconds, which may be negative.

*--salvage*
	Copy the intact data from the damaged _DATA_DIR_ of a stopped node into a new backup, _BACKUP_DIR_, for *kvctl backup restore*.
	_DATA_DIR_ is not changed. Exit with 11 if the node is running or _BACKUP_DIR_ exists.

*--encryption-key-file* _LIST_
	With *--read-backup* or *--salvage*, the key files for encrypted data, separated by commas. The default is
	*KVD_STORAGE_ENCRYPTION_KEY_FILE*. Exit with 11 if no key fits.

*--encrypt*
	Encrypt the data of a stopped node with the key in *storage.encryption_key_file*, and delete the unencrypted files. This needs
	disk space for a second copy. If it is interrupted, run it again.

*--decrypt*
	Reverse *--encrypt*.

*--rotate-key* _OLD_KEY_FILE_
	Change from the key in _OLD_KEY_FILE_ to the one in *storage.encryption_key_file*. No data is rewritten, and the node may be
	running. Existing backups still need the old key.

*--version*
	Print the version and exit.

*-h*, *--help*
	Print a summary of these options and exit.

# SIGNALS

*SIGTERM*, *SIGINT*
	Shut down cleanly. The node stops accepting connections, redirects its clients and waits up to *limits.drain* for requests
	in flight. It makes all writes durable and exits with 0. A second signal ends the wait.

*SIGHUP*
	Reload the configuration file and the TLS certificates.

# FILES

_/etc/kvd/kvd.yaml_
	The configuration of the packaged service.

_DATA_DIR/addresses_
	The addresses that the node listens on, one per line.

_DATA_DIR/IDENTITY_
	The node's permanent identity. A copy of the directory does not start.

_DATA_DIR/backups_
	Backups made by *kvctl backup create*.

# EXIT STATUS

*0*
	The node shut down cleanly, or left the cluster as requested.

*1*
	The node failed.

*2*
	The command line or the configuration is invalid.

*10*
	A backup is damaged.

*11*
	The operation was refused for safety.

# SEE ALSO

*kvd.yaml*(5), *kvctl*(1), *kvctl-cluster*(1)
