#compdef kvctl
# zsh completion for kvctl, which tells itself what may stand at the cursor.
# SPDX-License-Identifier: Apache-2.0
_kvctl()
{
	local -a found open # open: a value follows without a blank
	local word help entry
	local -a typed=("${(@Q)words[2,CURRENT-1]}" "${(Q)${:-$compstate[quote]$PREFIX$compstate[quote]}}")
	while IFS=$'\t' read -r word help; do
		entry=${${word//\\/\\\\}//:/\\:}${help:+:$help}
		if [[ $word == :files ]]; then
			_files
		elif [[ $word == *= ]]; then
			open+=("$entry")
		else
			found+=("$entry")
		fi
	done < <(${words[1]} complete -- "${typed[@]}" 2>/dev/null)
	(( ${#found} == 0 )) || _describe -V kvctl found
	(( ${#open} == 0 )) || _describe -V kvctl open -S ''
}
if [[ $funcstack[1] == _kvctl ]]; then
	_kvctl "$@"
else
	compdef _kvctl kvctl
fi
