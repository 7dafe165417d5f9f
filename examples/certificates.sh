#!/usr/bin/env bash
# A private CA and certificates for the nodes of one cluster and its clients, by `openssl`. Run it
# again to renew them or to add one: the CA that is in DIR stays, and signs.
# shellcheck disable=SC2015  # in `A && B || refuse` either failure is meant
set -euo pipefail

usage() {
    cat <<'END'
usage: certificates.sh DIR --name orders --nodes 1,2,3 --hosts 127.0.0.1,localhost [--client app]

  --name NAME     the cluster's name; node N gets the DNS name node-N.NAME
  --nodes IDS     makes DIR/node-N.pem and DIR/node-N.key for each
  --hosts HOSTS   the addresses and names by which clients reach these nodes
  --client NAMES  makes DIR/NAME.pem and DIR/NAME.key for each; they can't speak for a node
  --days N        how long these last (30). A new CA, DIR/ca.pem, lasts ten years longer
END
}

refuse() {
    printf 'certificates.sh: %s\n' "$*" >&2
    exit 2
}

# openssl talks on success, too: its words are shown only when it fails.
quietly() { # what it is for, arguments...
    local said
    said=$(openssl "${@:2}" 2>&1) || refuse "openssl could not make $1; it says: $said"
}

dir='' name='' days=30 nodes=() hosts=() clients=()
while (($#)); do
    case $1 in
        -h | --help) usage && exit 0 ;;
        --*=*) set -- "${1%%=*}" "${1#*=}" "${@:2}" && continue ;;
        --name | --nodes | --hosts | --client | --days)
            [[ -n ${2-} && $2 != --* ]] || refuse "$1 has no value: --help shows one"
            IFS=', ' read -ra list <<<"${2//$'\n'/,}"
            case $1 in
                --name) name=$2 ;;
                --days) days=$2 ;;
                --nodes) nodes+=("${list[@]}") ;;
                --hosts) hosts+=("${list[@]}") ;;
                --client) clients+=("${list[@]}") ;;
            esac
            shift
            ;;
        -*) refuse "$1 is no option: --help lists them" ;;
        *)
            [[ -z $dir ]] || refuse "$1 would be a second directory: join a list with commas"
            dir=$1
            ;;
    esac
    shift
done

label='[A-Za-z0-9]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?'
[[ -n $dir ]] || { usage >&2 && refuse "DIR is missing: name the directory for the files"; }
[[ -n $name ]] || refuse "--name is missing: give the cluster's name, as in --cluster-name"
[[ $name =~ ^$label$ ]] ||
    refuse "--name $name is no DNS label: take up to 63 letters, digits and inner hyphens"
[[ $days =~ ^[1-9][0-9]{0,3}$ ]] || refuse "--days $days: give a number from 1 to 9999"
((${#nodes[@]} + ${#clients[@]})) || refuse "--nodes is missing: give ids, such as 1,2,3"
((${#nodes[@]} == 0 || ${#hosts[@]})) ||
    refuse "--hosts is missing: give what clients dial, such as 127.0.0.1,localhost"
for id in "${nodes[@]}"; do
    [[ $id =~ ^[1-9][0-9]{0,19}$ ]] || refuse "--nodes has '$id': an id is a number from 1 on"
done
for client in "${clients[@]}"; do
    [[ $client =~ ^[A-Za-z0-9][A-Za-z0-9_-]{0,62}$ ]] ||
        refuse "--client has '$client': take up to 63 letters, digits, - and _"
    [[ ! ${client,,} =~ ^(ca|node-[0-9]+)$ ]] ||
        refuse "--client $client would take the files of the CA or a node: give another name"
done

byte='(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])'
ipv6='\[?[0-9A-Fa-f]*:[0-9A-Fa-f]*:[0-9A-Fa-f:.]*]?'
host_names=''
for host in "${hosts[@]}"; do
    if [[ $host =~ ^($byte\.){3}$byte$ || $host =~ ^$ipv6$ ]]; then
        host_names+=",IP:${host//[][]/}"
    elif [[ ${host,,} =~ ^node-[0-9]+\.${name,,}$ ]]; then
        refuse "--hosts has $host, so that every node could speak for that one: leave it out," \
            "it gets its own name anyway"
    elif [[ $host =~ ^(\*\.)?($label\.)*$label$ && ! $host =~ ^[0-9.]+$ ]]; then
        host_names+=",DNS:$host"
    else
        refuse "--hosts has '$host', which is no address and no DNS name: write it without a port"
    fi
done
command -v openssl >/dev/null || refuse "openssl is not installed: apt install openssl"

mkdir -p -- "$dir" 2>/dev/null && [[ -w $dir ]] ||
    refuse "$dir is no directory that this user can write to: name another"
# Beside their places, so that each file gets there by a rename: running nodes read them by time.
work=$(mktemp -d "$dir/.new-XXXXXX")
trap 'rm -rf -- "$work"' EXIT
umask 077
# The machine's openssl.cnf would add extensions of its own.
printf '[req]\ndistinguished_name = none\n[none]\n' >"$work/config"

make_certificate() { # file without its ending, common name, days, more arguments...
    quietly "$dir/$1.pem" req -config "$work/config" -x509 -sha256 -newkey ec -noenc \
        -pkeyopt ec_paramgen_curve:P-256 -keyout "$work/$1.key" -out "$work/$1.pem" \
        -subj "/O=$name/CN=$2" -days "$3" -addext subjectKeyIdentifier=hash "${@:4}"
    chmod 644 "$work/$1.pem"
}

issue() { # file without its ending, usages, names
    make_certificate "$1" "$1" "$days" -CA "$dir/ca.pem" -CAkey "$dir/ca.key" \
        -addext authorityKeyIdentifier=keyid:always -addext basicConstraints=critical,CA:FALSE \
        -addext keyUsage=critical,digitalSignature -addext "extendedKeyUsage=$2" \
        -addext "subjectAltName=$3"
}

if [[ -e $dir/ca.pem || -e $dir/ca.key ]]; then
    for file in "$dir/ca.pem" "$dir/ca.key"; do
        [[ -r $file ]] || refuse "$file can't be read, and half a CA is not replaced: put it" \
            "back, or name another directory for a new CA"
    done
    public=$(openssl x509 -in "$dir/ca.pem" -noout -pubkey 2>/dev/null) &&
        [[ $public == "$(openssl pkey -in "$dir/ca.key" -passin pass: -pubout 2>/dev/null)" ]] ||
        refuse "$dir/ca.key is encrypted, or not the key of the first certificate in" \
            "$dir/ca.pem: give the two that belong together"
    openssl x509 -in "$dir/ca.pem" -noout -checkend $((days * 86400)) >/dev/null ||
        refuse "$dir/ca.pem ends within $days days, and what it signs with it: give fewer" \
            "--days, or make a new CA in another directory"
    echo "The CA $dir/ca.pem stays."
else
    # While a CA is changed two are trusted, and messages tell them apart by their names.
    make_certificate ca "CA $(date -u +%Y-%m-%d) $(openssl rand -hex 4)" $((days + 3650)) \
        -addext basicConstraints=critical,CA:TRUE,pathlen:0 -addext keyUsage=critical,keyCertSign
    # Unlike mv, ln fails if another run was faster.
    ln -- "$work/ca.key" "$work/ca.pem" "$dir/" ||
        refuse "the new CA could not be put into $dir: run this again"
    echo "Made the CA $dir/ca.pem. Whoever has $dir/ca.key can be any node: no node needs it."
fi

# All are made before any is replaced. Keys are new each time: a stolen one ends with its dates.
for id in "${nodes[@]}"; do
    issue "node-$id" serverAuth,clientAuth "DNS:node-$id.$name$host_names"
done
for client in "${clients[@]}"; do issue "$client" clientAuth "DNS:$client"; done
for each in "${nodes[@]/#/node-}" "${clients[@]}"; do
    [[ ! -e $work/$each.key ]] || mv -f -- "$work/$each.key" "$work/$each.pem" "$dir/"
done

echo "The new certificates last $days days; the same command renews them, without a restart."
for id in "${nodes[@]}"; do
    printf '\nNode %s: add to the flags of kvd\n' "$id"
    printf '  --cluster-name %s --tls-cluster yes --tls-cert-file %q' "$name" "$dir/node-$id.pem"
    printf ' --tls-key-file %q --tls-ca-cert-file %q\n' "$dir/node-$id.key" "$dir/ca.pem"
done
host=${hosts[0]-HOST}
printf '\nA client, of a kvd with --tls-port PORT'
((${#clients[@]})) || printf ' --tls-auth-clients no (--client makes it a certificate)'
printf '\n  redis-cli --tls -h %q -p PORT --cacert %q' "${host//[][]/}" "$dir/ca.pem"
((${#clients[@]} == 0)) ||
    printf ' --cert %q --key %q' "$dir/${clients[0]}.pem" "$dir/${clients[0]}.key"
printf '\n'
