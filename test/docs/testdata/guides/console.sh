# shellcheck shell=bash
respond ship 422
plan shown '{id: invoice, tool: charge, request: shown}, {id: parcel, tool: ship, request: shown, needs: [invoice]}'
reaches shown failed
guide 'run show' order-1=shown
prints 'invoice.*succeeded'
prints 'parcel +call ship +failed'
guide --status order-1=shown
prints 'parcel +call ship +failed'
omits 'invoice +call'
guide --step order-1=shown
prints charge-1
omits 'parcel +call'
code=6 guide 'run watch' order-1=shown
prints failed

plan asked '{id: ask, signal: approval, question: "Ship it?"}'
await 'Ship it' leasehold run questions
guide 'run questions'
prints 'asked.*Ship it'
guide 'run signal' order-1=asked
reaches asked succeeded
prints '"approved": ?true'

submit import-1 import file
reaches import-1 running
submit refused order false
reaches refused failed
guide 'run cancel'
prints import-1
reaches import-1 running
respond ship 200
guide 'task retry'
reaches refused succeeded
reaches shown failed

guide submitter
shop=$(<stdout)
cat stderr >tokens
guide operator
support=$(<stdout)
cat stderr >>tokens
inline 'leasehold console hash-password' <<<'a long password for the test'
echo "ann operator $(<stdout)" >users
inline 'leasehold console new-cookie-key'
cp stdout cookie_keys
# The console does not start if it cannot parse these files.
LEASEHOLD_CONSOLE_USERS_FILE=$PWD/users LEASEHOLD_CONSOLE_COOKIE_KEYS_FILE=$PWD/cookie_keys serve_tokens
creates 200 "$shop" acme charge
creates 403 "$shop" acme ship
creates 403 "$shop" acme-test charge
creates 200 "$support" acme-test ship
creates 403 "$support" default ship
reaches acme-test-ship succeeded
