task_id: shop
workflow: cluster
input:
  shop-web: {type: cx23, disk_gb: 10, keep_hours: 8}
  shop-db: {type: cx33, disk_gb: 100, keep_hours: 8}
