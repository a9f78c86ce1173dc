# Each role has its own service account, login and image.
image: registry.example.com/shop:v3
fingerprint: f01234567
worker:
  serviceAccount: {name: shop-worker, annotations: {iam.example.com/role: worker}}
  dsn: postgres://shop-worker@db.example.com/shop?sslmode=verify-full
  image: registry.example.com/shop-worker:v3
dispatcher:
  serviceAccount: {name: shop-tools, create: false}
  dsn: postgres://shop-dispatcher@db.example.com/shop?sslmode=verify-full
  image: registry.example.com/shop-tools:v3
  args: [serve, dispatcher]
reconciler:
  serviceAccount: {annotations: {iam.example.com/role: reconciler}}
  dsn: postgres://shop-reconciler@db.example.com/shop?sslmode=verify-full
  image: registry.example.com/shop-tools:v3
  args: [serve, reconciler]
console:
  serviceAccount: {name: shop-console, create: true}
  dsn: postgres://shop-console@db.example.com/shop?sslmode=verify-full
  image: registry.example.com/shop-console:v3
  args: [console]
migrate:
  serviceAccount: {name: shop-owner, annotations: {iam.example.com/role: owner}}
