# shellcheck shell=bash
plan order-41 '{id: review, signal: decision, question: "Approve order 41?"}'
await 'Approve order 41' leasehold run questions
guide 'run signal'
reaches order-41 succeeded
prints '"approved": ?true'
