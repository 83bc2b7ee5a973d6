/* SPDX-License-Identifier: Apache-2.0 */
/* The command line of kvmodel; README.md describes it. */
#include <charconv>
#include <cstdio>
#include <ctime>
#include <map>
#include <stdexcept>

#include "tests/model/quorum.hh"
#include "tests/model/search.hh"

enum ExitCode { EXIT_OK = 0, EXIT_VIOLATION = 1, EXIT_ERROR = 2, EXIT_CUT = 4 };

static const struct {
	const char *name, *what;
} MUTANT_NAMES[] = {
#define X(identifier, name, what) {name, what},
	MUTANTS(X)
#undef X
};

static const std::map<std::string, Operation> OPERATIONS = {
	{"G", {Kind::GET}},
	{"Pa", {Kind::PUT}},
	{"Pb", {Kind::PUT, Path::READ_FIRST}},
	{"Pc", {Kind::PUT, Path::DIRECT}},
	{"Da", {Kind::DELETE}},
	{"Db", {Kind::DELETE, Path::READ_FIRST}},
	{"Dc", {Kind::DELETE, Path::DIRECT}},
	{"S", {Kind::SWAP}},
	{"K", {Kind::SWAP, Path::CACHED_PROMISE}},
	{"W", {Kind::SWAP, Path::WAITING}},
	{"C0!", {Kind::CAS, Path::ONE_ROUND_CAS}},
	{"E", {Kind::EVENTUAL_PUT}},
	{"Ed", {Kind::EVENTUAL_DELETE}},
	{"A", {Kind::ONE_PUT}},
	{"M", {Kind::MAJORITY_PUT}},
	{"L", {Kind::LOCAL_PUT}},
	{"H", {Kind::EACH_PUT}},
	{"F", {Kind::FINISH}},
	{"I", {Kind::RENEW}},
	{"R", {Kind::REPAIR}},
	{"X", {Kind::TRANSFER}},
};

static const std::map<std::string, bool *> SWITCHES = {
	{"-timeout", &scenario.timeouts},
	{"-waitrd", &scenario.reads_wait},
	{"-gc", &scenario.gc},
	{"-mem", &scenario.membership},
};

static const std::map<std::string, int *> BOUNDS = {
	{"-n", &scenario.replicas},        {"-rounds", &scenario.write_rounds}, {"-grounds", &scenario.get_rounds},
	{"-loss", &scenario.lost_replies}, {"-crash", &scenario.restarts},      {"-unk", &scenario.memory_losses},
	{"-from", &scenario.old_size},     {"-to", &scenario.new_size},         {"-outside", &scenario.outside},
};

static const std::map<std::string, uint64_t *> COUNTS = {
	{"-max", &scenario.max_states},
	{"-sim", &scenario.walks},
	{"-seed", &scenario.seed},
};

static void require(bool holds, const std::string &problem)
{
	if (!holds)
		throw std::runtime_error(problem + "; see tests/model/README.md");
}

template <typename Number> static Number parse_number(const std::string &option, const std::string &word)
{
	Number number = 0;
	const char *end = word.data() + word.size();
	auto [stop, error] = std::from_chars(word.data(), end, number);
	require(error == std::errc() && stop == end, option + " needs a number in its range, not '" + word + "'");
	return number;
}

static size_t parse_mutant(const std::string &name)
{
	for (size_t i = 0; i < std::size(MUTANT_NAMES); i++)
		if (name == MUTANT_NAMES[i].name)
			return i;
	throw std::runtime_error("no mutant '" + name + "'; -list shows them");
}

static Operation parse_operation(const std::string &word)
{
	if (word.size() == 2 && word[0] == 'C')
		return {Kind::CAS, Path::BALLOT, parse_number<uint8_t>("C", word.substr(1))};
	if (word.size() == 2 && word[0] == 'W')
		return {Kind::CAS, Path::WAITING, parse_number<uint8_t>("W", word.substr(1))};
	if (word == "Y") {
		require(scenario.retry_op < 0 && (is_blind_write(0) || is_conditional(0)),
			"Y retries the first operation, a strong write, once");
		scenario.retry_op = scenario.op_count;
		return {kind_of(0), Path::RETRY, scenario.ops[0].expected};
	}
	require(OPERATIONS.count(word), "no operation or option '" + word + "'");
	return OPERATIONS.at(word);
}

static void check_regions()
{
	for (int o = 0; o < scenario.op_count; o++)
		require(has_regions() || !is_regional_write(o), "L and H need -outside");
	if (!has_regions())
		return;

	int staying = scenario.old_size + scenario.new_size - scenario.replicas;
	require(!scenario.gc, "-outside excludes -gc");
	require(scenario.outside < (scenario.membership ? scenario.new_size : scenario.replicas),
		"-outside leaves no replica in the region");
	require(!scenario.membership || scenario.outside <= staying, "-outside counts replicas that stay");
}

static void parse_arguments(const std::vector<std::string> &words)
{
	for (size_t i = 0; i < words.size(); i++) {
		const std::string &word = words[i];
		auto value = [&] {
			require(++i < words.size(), word + " needs a value");
			return words[i];
		};
		if (SWITCHES.count(word)) {
			*SWITCHES.at(word) = true;
		} else if (BOUNDS.count(word)) {
			*BOUNDS.at(word) = parse_number<uint8_t>(word, value());
		} else if (COUNTS.count(word)) {
			*COUNTS.at(word) = parse_number<uint64_t>(word, value());
		} else if (word == "-nolateprep") {
			scenario.late_prepares = false;
		} else if (word == "-mut") {
			scenario.mutants.set(parse_mutant(value()));
		} else {
			Operation op = parse_operation(word);
			require(scenario.op_count < MAX_OPS,
				"more than " + std::to_string(MAX_OPS) + " operations");
			scenario.ops[scenario.op_count++] = op;
			scenario.combines |= op.path == Path::WAITING;
			scenario.acknowledges |= op.kind == Kind::ONE_PUT || op.kind == Kind::MAJORITY_PUT;
		}
	}
	if (scenario.membership)
		scenario.replicas =
			std::max(scenario.old_size, scenario.new_size) + (scenario.old_size == scenario.new_size);
	require(scenario.old_size >= 1 && scenario.new_size >= 1, "-from and -to are at least 1");
	require(scenario.membership || (scenario.old_size == 3 && scenario.new_size == 3),
		"-from and -to need -mem");
	require(scenario.op_count > 0, "usage: kvmodel [OPTION...] OPERATION...");
	require(scenario.replicas >= 1 && scenario.replicas <= MAX_REPLICAS,
		"-n is from 1 to " + std::to_string(MAX_REPLICAS));
	require(!(scenario.gc && scenario.membership), "-gc and -mem exclude each other");
	require(!scenario.acknowledges || !(scenario.gc || scenario.membership), "A and M exclude -gc and -mem");
	check_regions();
	scenario.acknowledges |= has_regions();
	require(!(scenario.combines && scenario.gc), "W excludes -gc");
	require(!(scenario.walks && mutant(Mutant::GCDUP)), "with gcdup a random walk never ends: leave out -sim");
}

static int run()
{
	Outcome outcome = scenario.walks ? walk_randomly() : search_all();
	bool violated = outcome.verdict == Verdict::VIOLATION, cut = outcome.verdict == Verdict::CUT;
	std::printf("%s %s %.1fs\n",
		    violated ? "VIOLATION"
		    : cut    ? "CUT"
			     : "ok",
		    outcome.statistics.c_str(), double(std::clock()) / CLOCKS_PER_SEC);
	print_trace(outcome.counter_example);
	return violated ? EXIT_VIOLATION : cut ? EXIT_CUT : EXIT_OK;
}

int main(int argc, char **argv)
{
	const std::vector<std::string> words(argv + 1, argv + argc);
	if (words.size() == 1 && words[0] == "-list") {
		for (const auto &entry : MUTANT_NAMES)
			std::printf("%-12s %s\n", entry.name, entry.what);
		return EXIT_OK;
	}
	try {
		parse_arguments(words);
		return run();
	} catch (const std::exception &error) {
		std::fprintf(stderr, "kvmodel: %s\n", error.what());
		return EXIT_ERROR;
	}
}
