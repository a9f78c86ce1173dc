# A tool whose receiver refuses what is late: see README.md.
tools:
  - name: vms.resize
    kind: sql
    slots: 8
    config:
      dsn: {value_env: VMS_DSN}
      statement: |
        SELECT resize_vm(@incarnation, @run_id, @epoch, @operation_id, @request)
      rejects: ["23", "P0001"]   # a broken constraint; RAISE EXCEPTION, "late" among them
      remote_id: /vm
      capabilities: {retention: 8760h, max_request: 60s}
      timeout: 10s
