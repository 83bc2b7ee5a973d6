/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/model/spec.hh"

#include <array>
#include <map>
#include <set>
#include <tuple>
#include <vector>

#include "tests/model/state.hh"

namespace spec
{
constexpr int NO_RESULT = -1;

struct Configuration {
	int value = ABSENT;
	std::array<int, MAX_OPS> results; /* of the pending operations that have taken effect */

	Configuration() { results.fill(NO_RESULT); }
	bool operator<(const Configuration &other) const
	{
		return std::tie(value, results) < std::tie(other.value, other.results);
	}
};

struct Allowed {
	unsigned pending = 0;
	std::set<Configuration> configurations;

	bool operator<(const Allowed &other) const
	{
		return std::tie(pending, configurations) < std::tie(other.pending, other.configurations);
	}
};

static std::map<Allowed, History> numbers;
static std::vector<const Allowed *> histories;
static std::map<std::tuple<History, int, int>, History> transitions; /* NO_RESULT marks an invocation */

static History intern(const Allowed &allowed)
{
	auto [entry, added] = numbers.emplace(allowed, histories.size());
	if (added)
		histories.push_back(&entry->first);
	return entry->second;
}

/* The sequential register. */
static Configuration take_effect(Configuration configuration, int op)
{
	bool is_cas = kind_of(op) == Kind::CAS;
	if (is_read(op) || (is_cas && configuration.value != scenario.ops[op].expected)) {
		configuration.results[op] = configuration.value;
		return configuration;
	}
	configuration.results[op] = is_cas ? CAS_SUCCEEDED : kind_of(op) == Kind::SWAP ? configuration.value : 0;
	configuration.value = value_written_by(op);
	return configuration;
}

/* Adds all that follows when pending operations take effect, in any order. */
static void close(Allowed &allowed)
{
	std::vector<Configuration> work(allowed.configurations.begin(), allowed.configurations.end());
	while (!work.empty()) {
		Configuration from = work.back();
		work.pop_back();
		for (int op = 0; op < scenario.op_count; op++) {
			if (!has(allowed.pending, op) || from.results[op] != NO_RESULT)
				continue;
			Configuration to = take_effect(from, op);
			if (allowed.configurations.insert(to).second)
				work.push_back(to);
		}
	}
}

History start() { return intern({0, {Configuration()}}); }

History invoke(History history, int op)
{
	auto [entry, added] = transitions.try_emplace({history, op, NO_RESULT});
	if (!added)
		return entry->second;
	Allowed next = *histories[history];
	next.pending |= bit(op);
	close(next);
	return entry->second = intern(next);
}

History respond(History history, int op, int result)
{
	auto [entry, added] = transitions.try_emplace({history, op, result});
	if (!added)
		return entry->second;
	Allowed next = {histories[history]->pending & ~bit(op), {}};
	for (Configuration configuration : histories[history]->configurations) {
		if (configuration.results[op] != result)
			continue;
		configuration.results[op] = NO_RESULT;
		next.configurations.insert(configuration);
	}
	return entry->second = next.configurations.empty() ? VIOLATION : intern(next);
}

size_t history_count() { return histories.size(); }
} // namespace spec
