#!/bin/sh
# Starts two brokers, because Tansu has only one listener. Arguments: the program, the plaintext port, a spare port and
# the SASL port.
tansu=$1
broker() {
    url=tcp://127.0.0.1:$1
    shift
    exec "$tansu" broker --listener-url "$url" --advertised-listener-url "$url" "$@"
}
# Polls a broker's log until the broker listens.
wait_for() {
    until grep -qs 'ready in' "$1"; do
        kill -0 $! || exit
        sleep 0.05
    done
}

# The memory engine discards users. Only a broker that requires no login can create the first one.
broker "$3" --storage-engine sqlite://users.db >setup.log &
wait_for setup.log
for mechanism in scram256 scram512; do
    "$tansu" user create --broker "tcp://127.0.0.1:$3" --mechanism $mechanism --iterations 4096 conform login-never-shown || { kill $!; exit 1; }
done
kill $!
wait

# The suite watches only the plaintext broker, so a crash of the other must end that too.
{
    (broker "$4" --storage-engine sqlite://users.db --authentication >login.log)
    kill -KILL $$
} &
wait_for login.log
broker "$2" --storage-engine memory://tansu/
