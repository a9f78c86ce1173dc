# shellcheck shell=bash
guide new-token
token=$(<stdout)
cp stderr tokens
serve_tokens
creates 403 "$token" acme pay

MCP_URL=http://$CONSOLE/mcp LEASEHOLD_TOKEN=$token guide curl
await mcp-call/ leasehold run list --tenant acme --status succeeded
called 1 'payments.refund .*"ch_1"'
