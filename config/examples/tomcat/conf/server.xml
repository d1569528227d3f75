<Server port="-1">
  <Service name="Catalina">
    <Connector address="127.0.0.1" port="3000" bindOnInit="false"/>
    <Engine name="Catalina" defaultHost="localhost">
      <Realm className="org.apache.catalina.realm.MemoryRealm"/>
      <Host name="localhost" appBase="webapps"/>
    </Engine>
  </Service>
</Server>
