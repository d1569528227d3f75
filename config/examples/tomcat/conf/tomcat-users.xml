<tomcat-users>
  <user username="ada" password="secret" roles="user"/>
</tomcat-users>
