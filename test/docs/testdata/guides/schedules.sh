# shellcheck shell=bash
cp yaml-1 task.yaml
guide create
guide show
prints '30 2 \* \* \*'
prints Europe/Berlin
guide trigger
await nightly leasehold run list --label report=sales --status succeeded
guide --overlap
await 'overlap +skip' leasehold schedule show nightly
guide pause
await 'state +paused' leasehold schedule show nightly
guide resume
await 'state +active' leasehold schedule show nightly
