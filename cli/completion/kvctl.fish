# fish completion for kvctl, which tells itself what may stand at the cursor.
# SPDX-License-Identifier: Apache-2.0
function __kvctl_complete
	set -l typed (commandline -opc)
	set -l begun (commandline -ct | string unescape)
	$typed[1] complete -- $typed[2..-1] "$begun" 2>/dev/null | while read -l line
		if test "$line" = :files
			__fish_complete_path (commandline -ct)
		else if not string match -q -- '~*' $line # fish would not escape the tilde
			printf '%s\n' $line
		end
	end
end
complete -c kvctl -f -a '(__kvctl_complete)'
