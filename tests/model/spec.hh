/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The specification automaton, which decides linearizability on line by the subset construction.
 *
 * A history stands for the set of configurations of a sequential register that it allows: the value, and which pending
 * operations have taken effect with which result. Equal sets get the same number. An empty set is a violation.
 * An eventual write is invoked and never answers, so it may take effect at any later time or never.
 */
#pragma once

#include <cstddef>
#include <cstdint>

namespace spec
{
using History = uint32_t;
constexpr History VIOLATION = UINT32_MAX;

History start();
History invoke(History history, int op);
History respond(History history, int op, int result);
size_t history_count();
} // namespace spec
