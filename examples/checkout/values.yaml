# Values for the Helm chart. The Secret shop has the key SHOP_DSN, and the Secret stripe has the key "key".
env:
  STRIPE_KEY_FILE: /run/secrets/leasehold/tools/key
secrets:
  toolsEnv: shop
  tools: stripe
