/* SPDX-License-Identifier: Apache-2.0 */
/* kvd: one node of a cluster. */
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <getopt.h>
#include <signal.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup/backup_pieces.h"
#include "base/clock.h"
#include "base/klog.h"
#include "base/mutant.h"
#include "base/secret.h"
#include "net/tls.h"
#include "server/adoption.h"
#include "server/backup/backup_read.h"
#include "server/backup/encryption.h"
#include "server/backup/recovery.h"
#include "server/backup/salvage.h"
#include "server/config/config.h"
#include "server/config/join.h"
#include "server/server.h"
#include "server/shard/own_names.h"
#include "server/shard/start_files.h"
#include "server/sys/crash.h"
#include "server/sys/log_queue.h"
#include "server/sys/release.h"

/*
 * Read by jemalloc, if that is linked. Few threads allocate, so few arenas do; pages that were freed go back after ten seconds: the
 * next memtable has those of the last one, and the memory of a burst is not kept for long. A thread keeps more freed pieces at hand than
 * by default: keys' memories are freed in sweeps, and the next requests want as many. Without the background thread, an idle
 * node would keep what its last compaction has freed.
 */
__attribute__((visibility("default"), used)) const char *malloc_conf;
const char *malloc_conf =
	"narenas:4,dirty_decay_ms:10000,muzzy_decay_ms:0,background_thread:true,max_background_threads:1,"
	"tcache_nslots_small_min:100,tcache_nslots_small_max:1000,lg_tcache_nslots_mul:4";

enum { EXIT_FAILED = 1, EXIT_USAGE = 2, EXIT_REFUSED = 11 };

struct options {
	const char *config_file;
	bool check_only;
	bool dev;
	bool moved;
	bool recover;
	struct recovery_order recovery;
	bool read_backup;
	bool salvage;
	enum backup_output output;
	const char *pieces;
	bool no_expiry;
	const char *time_shift;
	const char *key_files; /* of --read-backup and --salvage */
	bool encrypt, decrypt;
	const char *old_key_file; /* of --rotate-key */
	char **backups;           /* directories */
	int backup_count;
};

static const char usage[] =
	"Usage: kvd [--config FILE]\n"
	"       kvd --dev [--config FILE]\n"
	"       kvd --config FILE --encrypt | --decrypt | --rotate-key OLD_KEY_FILE\n"
	"       kvd --read-backup DIR... [--fences | --catalog | --all | --collections | --restorable] [--yes]\n"
	"           [--encryption-key-file LIST]\n"
	"       kvd --salvage DATA_DIR BACKUP_DIR [--encryption-key-file FILE]\n\n"
	"Run one node of a kvd cluster. SIGTERM or SIGINT stops it after requests in flight finish.\n"
	"SIGHUP reloads the settings that can change at run time.\n\n"
	"  -c, --config FILE   configuration file (YAML); docs/reference/configuration.md lists the keys\n"
	"      --check-config  check the configuration and exit with 0 if it is valid, 2 if not\n"
	"      --dev           run a one-node cluster; without a node.data_dir, its data is removed on exit\n"
	"      --moved         announce a changed peer address to the other nodes\n"
	"      --version       print the version and exit\n"
	"  -h, --help          print this help and exit\n\n"
	"To recover from a permanent loss of quorum, see kvctl help unsafe recover.\n\n"
	"Recover data (kvctl backup restore reads a backup and loads it in one step):\n"
	"  --read-backup       merge the backup directories of several nodes and print the values for kvctl load.\n"
	"                      With --yes, continue even if a partition lacks a quorum of replicas among them\n"
	"  --fences            with --read-backup, also print fencing tokens, as tombstones for deleted keys\n"
	"  --catalog           with --read-backup, print the buckets, roles and users instead of the values\n"
	"  --all               with --read-backup, print settings, catalog, tokens and values for kvctl backup restore\n"
	"  --pieces BITS       with --all, divide the keys into one piece for each digit, and print those with a 1\n"
	"  --no-expiry         with --read-backup, print the values that lived when it was made, without their TTLs\n"
	"  --time-shift MS     with --read-backup, judge expiry by this machine's clock plus MS milliseconds\n"
	"  --collections       with --read-backup, only report the large collections that lack pages\n"
	"  --restorable        like --collections, and also report why a restore would refuse the directories\n"
	"  --salvage           copy the intact data of a stopped node's damaged DATA_DIR to a new backup, BACKUP_DIR\n"
	"  --encryption-key-file LIST\n"
	"                      key files for encrypted data, separated by commas\n\n"
	"Encryption at rest, with the key in storage.encryption_key_file (see docs/guide/encryption.md):\n"
	"  --encrypt           encrypt the data of a stopped node and delete the unencrypted files\n"
	"  --decrypt           turn encryption off again on a stopped node\n"
	"  --rotate-key FILE   change from the old key in FILE to the configured key; the node may be running\n\n"
	"An environment variable KVD_<SECTION>_<KEY> overrides that key. With KVD_NODE_DATA_DIR, no file is needed.\n";

static const char mutant_variable[] = "KVD_MUTANT";

static bool is_configured(const struct options *o) { return o->config_file || getenv("KVD_NODE_DATA_DIR"); }

/** -1, or the exit code if the flags of --unsafe-recover do not fit together. */
static int check_recovery(const struct options *o)
{
	const struct recovery_order *order = &o->recovery;
	bool any = order->survivors || order->cluster || order->confirmed;
	if (!o->recover && !any)
		return -1;
	if (o->recover && order->survivors && order->cluster && is_configured(o) && !o->dev)
		return -1;
	fputs("kvd: --unsafe-recover needs --config, --survivors and --cluster; the last two are valid "
	      "only with it\n"
	      "Try kvd --help.\n",
	      stderr);
	return EXIT_USAGE;
}

/** -1, or the exit code if the flags of encryption do not fit the others. */
static int check_encryption(const struct options *o)
{
	int commands = o->encrypt + o->decrypt + (o->old_key_file != NULL);
	bool reads = o->read_backup || o->salvage;
	const char *problem = NULL;
	if (commands > 1 ||
	    (commands == 1 && (reads || o->recover || o->dev || o->check_only || o->moved || !is_configured(o))))
		problem =
			"--encrypt, --decrypt and --rotate-key need --config and cannot be combined with another mode";
	else if (o->key_files && !reads)
		problem =
			"--encryption-key-file needs --read-backup or --salvage; a node uses storage.encryption_key_file";
	if (problem)
		fprintf(stderr, "kvd: %s\nTry kvd --help.\n", problem);
	return problem ? EXIT_USAGE : -1;
}

static bool check_pieces(const struct options *o)
{
	size_t count = o->pieces ? strlen(o->pieces) : 0;
	if (!o->pieces || (o->output == BACKUP_ALL && count <= BACKUP_PIECES_MAX &&
			   __builtin_popcountll(count) == 1 && strspn(o->pieces, "01") == count))
		return true;
	fprintf(stderr,
		"kvd: --pieces needs --all, and digits 0 or 1 whose number is a power of two up to %d\nTry kvd --help.\n",
		BACKUP_PIECES_MAX);
	return false;
}

/** Applies --time-shift. False after a usage error. */
static bool shift_time(const struct options *o)
{
	if (!o->time_shift)
		return true;

	char *end;
	int64_t shift_ms = strtoll(o->time_shift, &end, 10), now_ms = (int64_t)(clock_wall_us() / USEC_PER_MSEC);
	bool is_a_time = shift_ms > -now_ms && shift_ms < INT64_MAX / (int64_t)USEC_PER_MSEC - now_ms;
	if (!o->read_backup || end == o->time_shift || *end != '\0' || !is_a_time) {
		fputs("kvd: --time-shift needs --read-backup and a number of milliseconds, like -3600000\nTry kvd --help.\n",
		      stderr);
		return false;
	}
	clock_set_wall_offset_us(shift_ms * (int64_t)USEC_PER_MSEC);
	return true;
}

/** Returns -1 to go on, or the exit code. */
static int parse_options(int argc, char **argv, struct options *ret)
{
	enum {
		OPT_CHECK = 256,
		OPT_DEV,
		OPT_MOVED,
		OPT_RECOVER,
		OPT_SURVIVORS,
		OPT_CLUSTER,
		OPT_YES,
		OPT_FENCES,
		OPT_CATALOG,
		OPT_COLLECTIONS,
		OPT_RESTORABLE,
		OPT_VERSION,
		OPT_SALVAGE,
		OPT_KEY_FILES,
		OPT_ENCRYPT,
		OPT_DECRYPT,
		OPT_ROTATE,
		OPT_ALL,
		OPT_PIECES,
		OPT_NO_EXPIRY,
		OPT_TIME_SHIFT,
		OPT_BACKUP
	};
	static const struct option known[] = {
		{"config", required_argument, NULL, 'c'},
		{"check-config", no_argument, NULL, OPT_CHECK},
		{"dev", no_argument, NULL, OPT_DEV},
		{"version", no_argument, NULL, OPT_VERSION},
		{"moved", no_argument, NULL, OPT_MOVED},
		{"unsafe-recover", no_argument, NULL, OPT_RECOVER},
		{"survivors", required_argument, NULL, OPT_SURVIVORS},
		{"cluster", required_argument, NULL, OPT_CLUSTER},
		{"yes", no_argument, NULL, OPT_YES},
		{"read-backup", no_argument, NULL, OPT_BACKUP},
		{"fences", no_argument, NULL, OPT_FENCES},
		{"catalog", no_argument, NULL, OPT_CATALOG},
		{"collections", no_argument, NULL, OPT_COLLECTIONS},
		{"restorable", no_argument, NULL, OPT_RESTORABLE},
		{"all", no_argument, NULL, OPT_ALL},
		{"pieces", required_argument, NULL, OPT_PIECES},
		{"no-expiry", no_argument, NULL, OPT_NO_EXPIRY},
		{"time-shift", required_argument, NULL, OPT_TIME_SHIFT},
		{"salvage", no_argument, NULL, OPT_SALVAGE},
		{"encryption-key-file", required_argument, NULL, OPT_KEY_FILES},
		{"encrypt", no_argument, NULL, OPT_ENCRYPT},
		{"decrypt", no_argument, NULL, OPT_DECRYPT},
		{"rotate-key", required_argument, NULL, OPT_ROTATE},
		{"help", no_argument, NULL, 'h'},
		{0},
	};
	for (int option; (option = getopt_long(argc, argv, "c:h", known, NULL)) != -1;) {
		switch (option) {
		case 'c':
			ret->config_file = optarg;
			break;
		case OPT_CHECK:
			ret->check_only = true;
			break;
		case OPT_DEV:
			ret->dev = true;
			break;
		case OPT_MOVED:
			ret->moved = true;
			break;
		case OPT_RECOVER:
			ret->recover = true;
			break;
		case OPT_SURVIVORS:
			ret->recovery.survivors = optarg;
			break;
		case OPT_CLUSTER:
			ret->recovery.cluster = optarg;
			break;
		case OPT_FENCES:
		case OPT_CATALOG:
			ret->output = option == OPT_FENCES ? BACKUP_FENCES : BACKUP_CATALOG;
			break;
		case OPT_ALL:
		case OPT_COLLECTIONS:
			ret->output = option == OPT_ALL ? BACKUP_ALL : BACKUP_COLLECTIONS;
			break;
		case OPT_RESTORABLE:
			ret->output = BACKUP_RESTORABLE;
			break;
		case OPT_PIECES:
			ret->pieces = optarg;
			break;
		case OPT_NO_EXPIRY:
			ret->no_expiry = true;
			break;
		case OPT_TIME_SHIFT:
			ret->time_shift = optarg;
			break;
		case OPT_YES:
			ret->recovery.confirmed = true;
			break;
		case OPT_BACKUP:
			ret->read_backup = true;
			break;
		case OPT_SALVAGE:
			ret->salvage = true;
			break;
		case OPT_KEY_FILES:
			ret->key_files = optarg;
			break;
		case OPT_ENCRYPT:
			ret->encrypt = true;
			break;
		case OPT_DECRYPT:
			ret->decrypt = true;
			break;
		case OPT_ROTATE:
			ret->old_key_file = optarg;
			break;
		case OPT_VERSION:
			printf("kvd %s\n", release.version);
			return 0;
		case 'h':
			fputs(usage, stdout);
			return 0;
		default:
			fputs("Try kvd --help.\n", stderr);
			return EXIT_USAGE;
		}
	}
	if (check_encryption(ret) >= 0 || !check_pieces(ret) || !shift_time(ret))
		return EXIT_USAGE;
	if (ret->no_expiry && !ret->read_backup) {
		fputs("kvd: --no-expiry needs --read-backup\nTry kvd --help.\n", stderr);
		return EXIT_USAGE;
	}
	ret->backups = argv + optind;
	ret->backup_count = argc - optind;
	if (ret->salvage && ret->backup_count == 2 && !ret->read_backup && !ret->recover)
		return -1;
	if (ret->salvage) {
		fputs("kvd: --salvage needs a data directory and a new directory for the backup, and cannot be "
		      "combined with another mode\n"
		      "Try kvd --help.\n",
		      stderr);
		return EXIT_USAGE;
	}
	if (ret->read_backup && ret->backup_count > 0)
		return -1;
	if (ret->output != BACKUP_VALUES && !ret->read_backup) {
		fprintf(stderr, "kvd: %s needs --read-backup\nTry kvd --help.\n",
			ret->output == BACKUP_ALL           ? "--all"
			: ret->output == BACKUP_FENCES      ? "--fences"
			: ret->output == BACKUP_COLLECTIONS ? "--collections"
			: ret->output == BACKUP_RESTORABLE  ? "--restorable"
							    : "--catalog");
		return EXIT_USAGE;
	}
	if (ret->read_backup) {
		fputs("kvd: --read-backup needs the directories of a backup\nTry kvd --help.\n", stderr);
		return EXIT_USAGE;
	}
	if (optind < argc) {
		fprintf(stderr, "kvd: unexpected argument \"%s\"\nTry kvd --help.\n", argv[optind]);
		return EXIT_USAGE;
	}
	if (!is_configured(ret) && !ret->dev && !ret->check_only) {
		fputs("kvd: no configuration; pass --config FILE, set KVD_NODE_DATA_DIR, or pass --dev for a temporary test node\n",
		      stderr);
		return EXIT_USAGE;
	}
	return check_recovery(ret);
}

static int remove_entry(const char *path, const struct stat *about, int kind, struct FTW *at)
{
	return remove(path);
}

/** A server that does not handle SIGPIPE by itself, and takes SIGTERM, SIGINT and SIGHUP through a descriptor. */
static void block_signals(void)
{
	signal(SIGPIPE, SIG_IGN);
	sigset_t signals;
	sigemptyset(&signals);
	sigaddset(&signals, SIGTERM);
	sigaddset(&signals, SIGINT);
	sigaddset(&signals, SIGHUP);
	pthread_sigmask(SIG_BLOCK, &signals, NULL);
}

/** Switches on the seeded bug that the environment names. False if there is none of that name, or this build has none. */
static bool choose_mutant(void)
{
	const char *name = getenv(mutant_variable);
	if (!name)
		return true;
	enum mutant mutant = mutant_find(name);
	if (!mutant_is_built()) {
		fprintf(stderr, "kvd: %s is set, and this build has no seeded bugs (-Dmutants=true)\n",
			mutant_variable);
		return false;
	}
	if (mutant == MUTANT_COUNT) {
		fprintf(stderr, "kvd: %s: there is no seeded bug \"%s\"; kvsim --list-mutants shows them\n",
			mutant_variable, name);
		return false;
	}
	if (mutant_switch(mutant) && mutant != MUTANT_NONE)
		log_warn("mutant.switched_on", L_STR("name", name), L_STR("breaks", mutant_text(mutant)));
	return true;
}

static int serve(const struct config *config, const char *file, bool dev, bool moved)
{
	if (!choose_mutant())
		return EXIT_USAGE;
	struct server server;
	struct error error;
	enum kv_status status = server_open(&server, config, moved, &error);
	if (status != KV_OK) {
		log_error("server.refused", L_STR("status", status_name(status)), L_STR("reason", error.message),
			  L_STR("action", server_advice(status)));
		return status == KV_IDENTITY || status == KV_REFUSED ? EXIT_REFUSED : EXIT_FAILED;
	}
	server_set_file(&server, file, (const char *const *)environ);
	server_start(&server, dev);
	int code = server_run(&server);
	server_close(&server);
	return code;
}

/** A recovery stores the map, and so raises an old one as a start does. */
static int recover(const struct config *config, const struct recovery_order *order)
{
	struct error error;
	bool checked;
	if (adoption_check_closed(config, &checked, &error) == KV_OK)
		return recovery_run(config, order);
	fprintf(stderr, "kvd: %s\n", error.message);
	return EXIT_REFUSED;
}

/** Makes the directory of --dev and has the configuration use it; NULL if that failed or the user named one. */
static const char *dev_directory(struct slice yaml, char path[64])
{
	if (getenv("KVD_NODE_DATA_DIR") || config_names_data_dir(yaml))
		return NULL;
	snprintf(path, 64, "/tmp/kvd-dev-XXXXXX");
	if (!mkdtemp(path)) {
		fprintf(stderr, "kvd: cannot create a temporary directory: %s\n", strerror(errno));
		return NULL;
	}
	setenv("KVD_NODE_DATA_DIR", path, /* overwrite: */ 1);
	return path;
}

/** A misspelt override changes nothing, which would go unnoticed. */
static void warn_of_strays(void)
{
	CLEANUP(buf_release) struct buf name = BUF_INIT, meant = BUF_INIT;
	for (size_t at = 0; config_stray_next((const char *const *)environ, &at, &name, &meant);)
		log_warn("config.unknown_variable", L_STR("name", buf_cstr(&name)),
			 L_STR("did_you_mean", buf_cstr(&meant)));
}

/** A good configuration may name what is not there, because it is for another machine. */
static void warn_of_files(const struct config *c)
{
	const struct tls_files files = {.ca = c->tls_ca_file, .cert = c->tls_cert_file, .key = c->tls_key_file};
	struct tls *tls = NULL;
	struct join join = {0};
	struct stat info;
	struct error err;
	if (config_has_certificate(c) && tls_new(&files, &tls, &err) != KV_OK)
		fprintf(stderr, "kvd would not start here: %s\n", err.message);
	const struct tls_node names = own_names(c, /* map= */ NULL, /* self= */ NULL);
	if (tls && tls_check_flaws(tls, &names, /* tolerated= */ TLS_NO_HOSTS, &err) != KV_OK)
		fprintf(stderr, "other nodes would refuse this one: %s\n", err.message);
	if (join_load_token(c, &join, &err) != KV_OK)
		fprintf(stderr, "kvd would not join here: %s\n", err.message);
	char password[PASSWORD_SIZE_MAX + 1];
	if (c->auth_initial_password_file[0] &&
	    secret_read_checked(c->auth_initial_password_file, password, sizeof password, &err) != KV_OK)
		fprintf(stderr, "an empty kvd would not start here: %s\n", err.message);
	explicit_bzero(password, sizeof password);
	CLEANUP(master_keys_wipe) struct master_keys keys = {0};
	if (master_keys_add(&keys, c->storage_encryption_key_file, &err) != KV_OK)
		fprintf(stderr, "kvd would not start here: %s\n", err.message);
	if (stat(c->node_data_dir, &info) == 0 && !S_ISDIR(info.st_mode))
		fprintf(stderr, "kvd would not start here: node.data_dir %s is not a directory\n",
			c->node_data_dir);
	else if (!start_files_check_paths(c, &err))
		fprintf(stderr, "kvd would not start here: %s\n", err.message);
	if (!start_files_check_addresses(c, &err))
		fprintf(stderr, "kvd would not start here: %s\n", err.message);
	tls_free(tls);
}

int main(int argc, char **argv)
{
	struct options options = {0};
	int code = parse_options(argc, argv, &options);
	if (code >= 0)
		return code;
	/* The storage engine creates its files and directories with whatever the umask allows. */
	umask(S_IRWXG | S_IRWXO);
	if (options.read_backup)
		secret_protect_output(STDOUT_FILENO);

	const char *key_files = options.key_files ? options.key_files : getenv("KVD_STORAGE_ENCRYPTION_KEY_FILE");
	if (options.salvage)
		return salvage_run(options.backups[0], options.backups[1], key_files);
	if (options.read_backup)
		return backup_read_run(options.backups, (size_t)options.backup_count, options.recovery.confirmed,
				       options.output, key_files, options.pieces, options.no_expiry);
	CLEANUP(config_release) struct config config = {0};
	CLEANUP(buf_release) struct buf yaml = BUF_INIT, why = BUF_INIT;
	enum kv_status status = config_read(options.config_file, &yaml, &why); /* once, since it may be a pipe */
	char path[64];
	const char *temporary = options.dev ? dev_directory(buf_slice(&yaml), path) : NULL;
	if (status == KV_OK)
		status = config_parse(buf_slice(&yaml), options.config_file ? options.config_file : "configuration",
				      (const char *const *)environ, &config, &why);
	fputs(buf_cstr(&why), stderr); /* errors or warnings */
	if (status != KV_OK) {
		code = EXIT_USAGE;
	} else if (options.check_only) {
		warn_of_strays();
		warn_of_files(&config);
		printf("%s: good\n", options.config_file ? options.config_file : "configuration");
		code = 0;
	} else if (options.encrypt || options.decrypt) {
		code = encryption_convert(&config, options.encrypt);
	} else if (options.old_key_file) {
		code = encryption_rotate(&config, options.old_key_file);
	} else {
		log_configure(config.log_level, config.log_format);
		clock_set_wall_offset_us(config.test_wall_offset_ms * (int64_t)USEC_PER_MSEC);
		block_signals();
		crash_install();
		if (!options.recover)
			log_queue_start();
		warn_of_strays();
		code = options.recover ? recover(&config, &options.recovery)
				       : serve(&config, options.config_file, options.dev, options.moved);
	}
	if (temporary)
		nftw(temporary, remove_entry, 16, FTW_DEPTH | FTW_PHYS);
	(void)log_queue_flush(LOG_QUEUE_EXIT_US);
	return code;
}
