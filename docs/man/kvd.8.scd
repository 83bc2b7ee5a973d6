kvd(8) "" "kvd"

# NAME

kvd - node of a replicated key-value store

# SYNOPSIS

*kvd* *--config* _FILE_ [*--check-config*] [*--moved*]

*kvd* *--dev* [*--config* _FILE_]

*kvd* *--config* _FILE_ *--unsafe-recover* *--survivors* _LIST_ *--cluster* _NAME_ [*--yes*]

*kvd* *--read-backup* _DIR_... [*--fences*] [*--yes*]

*kvd* *--salvage* _DATA_DIR_ _BACKUP_DIR_

# DESCRIPTION

kvd is one node of a cluster that keeps keys and values on several machines. It stays in the foreground and logs to standard
error. A node that is in no cluster waits to be formed into one (*kvctl cluster init*) or admitted to one (*kvctl node add*).

# OPTIONS

*-c*, *--config* _FILE_
	The configuration, see *kvd.yaml*(5).

*--check-config*
	Check the configuration and exit: 0 good, 2 not. Certificates, token and data directory that are not as they should be on this machine are
	told, and are no mistake of the configuration.

*--dev*
	A cluster of one node in a temporary directory, which is removed at the end.

*--moved*
	The node is to be found at another peer address than before; it tells the others.

*--unsafe-recover*
	Make a cluster of the survivors, whatever is lost: what only the lost nodes had is gone, also if it was acknowledged. Without
	*--yes* it only tells what would happen (exit code 11).

*--survivors* _LIST_
	Names, numbers or identities of all nodes that stay, separated by commas.

*--cluster* _NAME_
	The cluster's name or identity, so that no other one is meant.

*--yes*
	Do it.

*--read-backup*
	Write the values that copied backups of some nodes hold together, as *kvctl load* reads them. *kvctl backup restore* does both
	steps. Exit code 10 if a file is damaged, 11 if acknowledged writes may be missing, because no majority of a partition's replicas is
	among them; *--yes* writes the rest.

*--fences*
	With *--read-backup*: also write fencing tokens, as a restore needs them.
	A deleted or expired key that has one is written as a tombstone.

*--salvage*
	Copy what is intact in the damaged _DATA_DIR_ of a stopped node into a new backup, _BACKUP_DIR_, for *kvctl backup restore*.
	_DATA_DIR_ is not changed. Exit code 11 if the node runs or _BACKUP_DIR_ exists.

*--version*
	Print the version and exit.

*-h*, *--help*
	Print a summary of these options and exit.

# SIGNALS

*SIGTERM*, *SIGINT*
	No new connections; clients are told to go elsewhere; running requests are answered for up to *limits.drain*; everything
	written is durable; then exit code 0. A second one ends the waiting.

# FILES

_/etc/kvd/kvd.yaml_
	The configuration of the packaged service.

_DATA_DIR/addresses_
	The addresses the node listens on, one a line.

_DATA_DIR/IDENTITY_
	The node's identity, for ever. A copied directory does not start.

_DATA_DIR/backups_
	Copies of the node's data, made by *kvctl backup create*.

# EXIT STATUS

0 drained, or left the cluster as it was told to; 1 failed; 2 usage or configuration; 11 refused for safety.

# SEE ALSO

*kvd.yaml*(5), *kvctl*(1), *kvctl-cluster*(1)
