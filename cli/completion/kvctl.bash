# bash completion for kvctl, which tells itself what may stand at the cursor.
# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash

# Cuts the text $1 into `words`, as bash would, but expands nothing. `quote` is the one that is open at its end.
# Fails at $'...', which has other rules.
_kvctl_split()
{
	local i char begun=
	words=('') quote=
	for ((i = 0; i < ${#1}; i++)); do
		char=${1:i:1}
		case $quote$char in
		[[:space:]])
			[[ -z $begun ]] || words+=('')
			begun=
			continue
			;;
		\'\' | \"\") quote= ;;
		\$) [[ ${1:i+1:1} != [\'\"] ]] && words[-1]+=$char || return 1 ;;
		\' | \") quote=$char ;;
		\\) words[-1]+=${1:++i:1} ;;
		\"\\) if [[ ${1:i+1:1} == [\$\`\"\\] ]]; then words[-1]+=${1:++i:1}; else words[-1]+=$char; fi ;;
		*) words[-1]+=$char ;;
		esac
		begun=yes
	done
}

# Offers the text $1, written so that it stays text where `quote` is open. Keys come from other users.
_kvctl_offer()
{
	local i char text=
	for ((i = 0; i < ${#1}; i++)); do
		char=${1:i:1}
		case $quote$char in
		\'\' | \"\!) text+=$quote\\$char$quote ;;
		\"[\$\`\"\\] | [\ \!\"\#\$\&\'\(\)\*\;\<\>\?\[\\\]^\`\{\|\}\~]) text+=\\$char ;;
		*) text+=$char ;;
		esac
	done
	# readline takes a quote at either end for the one that opens or closes the word.
	[[ -z $quote || $text != *"$quote" ]] || text+=$quote
	[[ -z $quote || $text != "$quote"* ]] || text=$quote$text
	COMPREPLY+=("$text")
}

_kvctl()
{
	local line=${COMP_LINE:0:COMP_POINT} quote word before
	local -a words typed
	COMPREPLY=()
	_kvctl_split "$line" || return 0
	typed=("${words[@]:1}")
	# Only $2 is replaced, which begins behind an open quote, a colon or an equal sign.
	_kvctl_split "${line%"$2"}"
	before=${words[-1]}
	while IFS=$'\t' read -r word _; do
		if [[ $word == :files ]]; then
			compopt -o filenames 2>/dev/null
			mapfile -t -O ${#COMPREPLY[@]} COMPREPLY < <(compgen -f -- "${typed[-1]#"$before"}")
			continue
		fi
		[[ $word != *= ]] || compopt -o nospace 2>/dev/null
		_kvctl_offer "${word#"$before"}"
	done < <("$1" complete -- "${typed[@]}" 2>/dev/null)
}
complete -F _kvctl kvctl
