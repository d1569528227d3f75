singleServerConfig:
  address: "redis://127.0.0.1:6379"
  password: "${REDIS_PASSWORD}"
codec: !<org.redisson.codec.SerializationCodec> {}
