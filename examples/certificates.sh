#!/usr/bin/env bash
# A private CA and certificates for the nodes of one cluster and its clients, by `openssl`. Run it
# again to renew them or to add one: the CA that is in DIR stays, and signs.
# shellcheck disable=SC2015  # in `A && B || refuse` either failure is meant
set -euo pipefail

usage() {
    cat <<'END'
usage: certificates.sh DIR --name orders --nodes 1,2,3 --hosts 127.0.0.1,localhost [--client app]

Creates a private CA in DIR, unless DIR has one, and issues certificates for nodes and clients.

  --name NAME     name of the cluster; node N gets the DNS name node-N.NAME
  --nodes IDS     create DIR/node-N.pem and DIR/node-N.key for each node id N
  --hosts HOSTS   IP addresses and host names at which clients reach the nodes
  --client NAMES  create DIR/NAME.pem and DIR/NAME.key for each client; not valid for nodes
  --days N        validity of the certificates in days; a new CA (DIR/ca.pem) is valid for
                  ten more years (default: 30)
END
}

refuse() {
    printf 'certificates.sh: %s\n' "$*" >&2
    exit 2
}

# openssl talks on success, too: its words are shown only when it fails.
quietly() { # what it is for, arguments...
    local said
    said=$(openssl "${@:2}" 2>&1) || refuse "openssl could not create $1: $said"
}

dir='' name='' days=30 nodes=() hosts=() clients=()
while (($#)); do
    case $1 in
        -h | --help) usage && exit 0 ;;
        --*=*) set -- "${1%%=*}" "${1#*=}" "${@:2}" && continue ;;
        --name | --nodes | --hosts | --client | --days)
            [[ -n ${2-} && $2 != --* ]] || refuse "$1 needs a value; see --help"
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
        -*) refuse "unknown option $1; see --help" ;;
        *)
            [[ -z $dir ]] ||
                refuse "unexpected argument $1: give one directory, and use commas within a list"
            dir=$1
            ;;
    esac
    shift
done

label='[A-Za-z0-9]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?'
[[ -n $dir ]] || { usage >&2 && refuse "DIR is missing: give the output directory"; }
[[ -n $name ]] || refuse "--name is missing: give the cluster's name, as in --cluster-name"
[[ $name =~ ^$label$ ]] ||
    refuse "--name $name is not a valid DNS label: use up to 63 letters, digits and inner hyphens"
[[ $days =~ ^[1-9][0-9]{0,3}$ ]] || refuse "--days $days: give a number from 1 to 9999"
((${#nodes[@]} + ${#clients[@]})) || refuse "--nodes is missing: give ids, such as 1,2,3"
((${#nodes[@]} == 0 || ${#hosts[@]})) ||
    refuse "--hosts is missing: give the addresses that clients use, such as 127.0.0.1,localhost"
for id in "${nodes[@]}"; do
    [[ $id =~ ^[1-9][0-9]{0,19}$ ]] ||
        refuse "--nodes contains '$id': an id must be a positive integer"
done
for client in "${clients[@]}"; do
    [[ $client =~ ^[A-Za-z0-9][A-Za-z0-9_-]{0,62}$ ]] ||
        refuse "--client contains '$client': use up to 63 letters, digits, - and _"
    [[ ! ${client,,} =~ ^(ca|node-[0-9]+)$ ]] ||
        refuse "--client $client would overwrite the files of the CA or a node: choose another name"
done

byte='(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])'
ipv6='\[?[0-9A-Fa-f]*:[0-9A-Fa-f]*:[0-9A-Fa-f:.]*]?'
host_names=''
for host in "${hosts[@]}"; do
    if [[ $host =~ ^($byte\.){3}$byte$ || $host =~ ^$ipv6$ ]]; then
        host_names+=",IP:${host//[][]/}"
    elif [[ ${host,,} =~ ^node-[0-9]+\.${name,,}$ ]]; then
        refuse "--hosts contains $host, which would let every node impersonate that node." \
            "Remove it; each node gets its own name automatically"
    elif [[ $host =~ ^(\*\.)?($label\.)*$label$ && ! $host =~ ^[0-9.]+$ ]]; then
        host_names+=",DNS:$host"
    else
        refuse "--hosts contains '$host': expected an IP address or a DNS name, without a port"
    fi
done
command -v openssl >/dev/null || refuse "openssl is not installed: apt install openssl"

mkdir -p -- "$dir" 2>/dev/null && [[ -w $dir ]] ||
    refuse "$dir is not a directory that this user can write to: choose another one"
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
        [[ -r $file ]] || refuse "$file can't be read, so the CA is incomplete: restore the file," \
            "or choose another directory for a new CA"
    done
    public=$(openssl x509 -in "$dir/ca.pem" -noout -pubkey 2>/dev/null) &&
        [[ $public == "$(openssl pkey -in "$dir/ca.key" -passin pass: -pubout 2>/dev/null)" ]] ||
        refuse "$dir/ca.key is encrypted, or not the key of the first certificate in" \
            "$dir/ca.pem: supply a matching, unencrypted key"
    openssl x509 -in "$dir/ca.pem" -noout -checkend $((days * 86400)) >/dev/null ||
        refuse "$dir/ca.pem expires within $days days, before the new certificates would: give" \
            "fewer --days, or create a new CA in another directory"
    echo "Using the existing CA $dir/ca.pem."
else
    # While a CA is changed two are trusted, and messages tell them apart by their names.
    make_certificate ca "CA $(date -u +%Y-%m-%d) $(openssl rand -hex 4)" $((days + 3650)) \
        -addext basicConstraints=critical,CA:TRUE,pathlen:0 -addext keyUsage=critical,keyCertSign
    # Unlike mv, ln fails if another run was faster.
    ln -- "$work/ca.key" "$work/ca.pem" "$dir/" ||
        refuse "the new CA could not be installed in $dir: run this script again"
    echo "Created the CA $dir/ca.pem. Keep $dir/ca.key secret: it can issue a certificate for" \
        "any node. The nodes do not need it."
fi

# All are made before any is replaced. Keys are new each time: a stolen one ends with its dates.
for id in "${nodes[@]}"; do
    issue "node-$id" serverAuth,clientAuth "DNS:node-$id.$name$host_names"
done
for client in "${clients[@]}"; do issue "$client" clientAuth "DNS:$client"; done
for each in "${nodes[@]/#/node-}" "${clients[@]}"; do
    [[ ! -e $work/$each.key ]] || mv -f -- "$work/$each.key" "$work/$each.pem" "$dir/"
done

echo "The new certificates are valid for $days days. Run the same command to renew them;" \
    "running nodes reload them without a restart."
for id in "${nodes[@]}"; do
    printf '\nNode %s: add these options to the kvd command line\n' "$id"
    printf '  --cluster-name %s --tls-cluster yes --tls-cert-file %q' "$name" "$dir/node-$id.pem"
    printf ' --tls-key-file %q --tls-ca-cert-file %q\n' "$dir/node-$id.key" "$dir/ca.pem"
done
host=${hosts[0]-HOST}
printf '\nTo connect to a kvd that runs with --tls-port PORT'
((${#clients[@]})) || printf ' --tls-auth-clients no (or create a client certificate with --client)'
printf '\n  redis-cli --tls -h %q -p PORT --cacert %q' "${host//[][]/}" "$dir/ca.pem"
((${#clients[@]} == 0)) ||
    printf ' --cert %q --key %q' "$dir/${clients[0]}.pem" "$dir/${clients[0]}.key"
printf '\n'
