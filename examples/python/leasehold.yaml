tools:
  - name: charge
    config: {capabilities: {class: operation_query}}
  - name: ship
    config: {capabilities: {approval: true}}
