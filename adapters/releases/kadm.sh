#!/bin/sh
# Finds or builds a release of the peer kadm. Usage: kadm.sh find VERSION|latest, or kadm.sh build VERSION PROGRAM
# kadm and the client below it have version numbers of their own. So `1.20.1+1.22.5` means kadm 1.20.1 with franz-go 1.22.5.
# Without a second number, franz-go stays as it is pinned, unless that kadm needs a newer one. `find` then adds the number.
set -e
here=$(dirname "$0") module=github.com/twmb/franz-go
pinned=$(sed -n "s|^[[:space:]]*$module v||p" "$here/../kadm/go.mod")
case $2 in
latest) client=latest ;;
*+*) client=${2#*+} ;;
*) client= ;;
esac
kadm=${2%+*}
[ "$1" = find ] || exec sh "$here/go.sh" "$3" "$module/pkg/kadm@v$kadm" ${client:+"$module@v$client"}
kadm=$(python3 "$here/find.py" go "$module/pkg/kadm" "$kadm")
client=$(python3 "$here/find.py" go "$module" "${client:-$pinned}")
# The lines before the last are notes.
for said in "$kadm" "$client"; do echo "$said" | sed '$d'; done
kadm=$(echo "$kadm" | tail -n 1) client=$(echo "$client" | tail -n 1)
case $2 in
latest | *+*) ;;
*)
    # The build takes the newer of the pinned franz-go and the one that this kadm needs.
    needed=$(sed -n "s|^.*$module v\([^ ]*\).*|\1|p" "$(go list -m -f '{{.GoMod}}' "$module/pkg/kadm@v$kadm")")
    client=$(printf '%s\n' "$client" "$needed" | sort -t . -k 1,1n -k 2,2n -k 3,3n | tail -n 1)
    ;;
esac
if [ "$client" = "$pinned" ]; then echo "$kadm"; else echo "$kadm+$client"; fi
